package bucket

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	ini "gopkg.in/ini.v1"
)

// s3Settings are the choices in which providers of S3 differ.
type s3Settings struct {
	lookup      minio.BucketLookupType
	isDualStack bool
	encryption  encrypt.ServerSide
}

// readS3Settings reads the variables, and then the profile in AWS's config file.
func readS3Settings(host string) (s s3Settings, err error) {
	profile := readProfile()
	switch style := cmp.Or(os.Getenv("AWS_S3_ADDRESSING_STYLE"), profile["addressing_style"], "auto"); {
	case style == "virtual", style == "auto" && strings.HasSuffix(host, ".myqcloud.com"): // Tencent COS has no other.
		s.lookup = minio.BucketLookupDNS
	case style == "path":
		s.lookup = minio.BucketLookupPath
	case style != "auto":
		return s, fmt.Errorf("AWS_S3_ADDRESSING_STYLE or addressing_style %q: want auto, path or virtual", style)
	}
	s.isDualStack = strings.Contains(host, ".dualstack.") ||
		strings.EqualFold(cmp.Or(os.Getenv("AWS_USE_DUALSTACK_ENDPOINT"), profile["use_dualstack_endpoint"]), "true")
	switch kind, key := os.Getenv("AWS_SERVER_SIDE_ENCRYPTION"), os.Getenv("AWS_SSE_KMS_KEY_ID"); {
	case kind == "aws:kms", kind == "" && key != "":
		s.encryption, err = encrypt.NewSSEKMS(key, nil)
	case kind == "AES256" && key == "":
		s.encryption = encrypt.NewSSE()
	case kind != "":
		err = fmt.Errorf("AWS_SERVER_SIDE_ENCRYPTION %q: want aws:kms, or AES256 without AWS_SSE_KMS_KEY_ID", kind)
	}
	return s, err
}

// readProfile returns the settings of the profile, with those that are nested below s3. It is nil without such a file.
func readProfile() map[string]string {
	home, _ := os.UserHomeDir() // A service may have none.
	file, err := ini.LoadSources(ini.LoadOptions{SkipUnrecognizableLines: true},
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join("/", home, ".aws", "config")))
	if err != nil {
		return nil
	}
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	if file.HasSection("profile " + name) {
		name = "profile " + name
	}
	return file.Section(name).KeysHash()
}
