package transfer

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/okapi-kv/okapi/internal/admin/api"
	"github.com/okapi-kv/okapi/internal/registry/nacos"
)

const (
	nacosFormat = "nacos"
	// unzippedBytesMax limits the memory that a small zip can take.
	unzippedBytesMax = 128 << 20
)

// isZip reports whether content begins like a zip, also an empty one.
func isZip(content []byte) bool {
	return bytes.HasPrefix(content, []byte("PK\x03\x04")) || bytes.HasPrefix(content, []byte("PK\x05\x06"))
}

// parseNacos reads the zip that Nacos's ConfigController exports, with a file GROUP/DATAID for each configuration.
//
// The metadata file has nothing that okapi stores. It cannot identify an export either: the old form has .meta.yml
// only if a configuration names an application.
func parseNacos(content []byte) (all []record, err error) {
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, fmt.Errorf("%w: export it again", err)
	}
	leftBytes := uint64(unzippedBytesMax)
	for _, file := range archive.File {
		size := max(file.UncompressedSize64, file.CompressedSize64) // Package zip reads no more than these.
		if size > leftBytes {
			return nil, fmt.Errorf("it unpacks to more than %d MiB: export fewer configurations at a time", unzippedBytesMax>>20)
		}
		leftBytes -= size
	}
	for _, file := range archive.File {
		if file.Mode().IsDir() || file.Name == ".meta.yml" || file.Name == ".metadata.yml" {
			continue
		}
		config, err := readNacosConfig(file)
		if err != nil {
			return nil, fmt.Errorf("%.200q: %w", file.Name, err)
		}
		all = append(all, config)
	}
	return all, nil
}

// readNacosConfig returns a configuration, named relative to its namespace.
func readNacosConfig(file *zip.File) (record, error) {
	group, dataID, _ := strings.Cut(file.Name, "/")
	znode, err := nacos.ConfigPath("", group, dataID)
	switch {
	case strings.Count(file.Name, "/") != 1 || !file.Mode().IsRegular():
		return record{}, errors.New("want only files named GROUP/DATAID. If this is not a Nacos export, unzip it and import the directory")
	case err != nil:
		return record{}, err
	case strings.HasPrefix(dataID, "cipher-"): // Nacos exports it decrypted.
		return record{}, errors.New("okapi does not support encrypted configuration: export again without it")
	}
	text, err := unzipText(file)
	namespace := path.Dir(path.Dir(znode))
	return record{strings.TrimPrefix(znode, namespace), api.Item{Value: textValue(text)}}, err
}

func unzipText(file *zip.File) (string, error) {
	in, err := file.Open()
	if err != nil {
		return "", err
	}
	defer in.Close()
	text, err := io.ReadAll(in)
	switch {
	case err != nil:
		return "", fmt.Errorf("it is damaged or has a password (%w): export it again", err)
	case !utf8.Valid(text):
		return "", errors.New("want text in UTF-8, as Nacos exports it")
	}
	return string(text), nil
}
