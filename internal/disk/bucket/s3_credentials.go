package bucket

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"
	ini "gopkg.in/ini.v1"
)

// credentialChain takes the first source that has credentials. Unlike the library's chain, it keeps their errors.
type credentialChain struct {
	// Provider is the source that was asked last.
	credentials.Provider
	sources []credentials.Provider
	// missing says why no source had credentials; nil if one had.
	missing atomic.Pointer[string]
}

// newCredentialChain tries in turn: variables, the files in ~/.aws, and the role of the pod, container or machine.
func newCredentialChain() *credentialChain {
	sources := []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}}
	hasRole := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")+os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")+
		os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != ""
	if hasRole || !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		sources = append(sources, &credentials.IAM{})
	}
	return &credentialChain{Provider: sources[0], sources: sources}
}

// RetrieveWithCredContext implements credentials.Provider. Without credentials, requests are anonymous.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	reasons := []string{"no credentials were found"}
	for _, c.Provider = range c.sources {
		found, err := c.Provider.RetrieveWithCredContext(cc)
		if found.AccessKeyID+found.SecretAccessKey != "" {
			c.missing.Store(nil)
			return found, nil
		}
		if ini.IsErrDelimiterNotFound(err) || ini.IsErrEmptyKeyName(err) { // These quote the line, which may be a secret.
			err = errors.New("the file with the profile has a malformed line")
		}
		if err != nil {
			reasons = append(reasons, err.Error())
		}
	}
	c.missing.Store(new(strings.Join(reasons, "; ")))
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

// IsExpired implements credentials.Provider.
func (c *credentialChain) IsExpired() bool { return c.missing.Load() != nil || c.Provider.IsExpired() }

// explain returns what a refusal should add.
func (c *credentialChain) explain() string {
	if why := c.missing.Load(); why != nil {
		return " (" + *why + ")"
	}
	return ""
}
