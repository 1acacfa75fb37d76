package bucket

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"filippo.io/age"
)

// Keys encrypt and decrypt files in the format of age (age-encryption.org/v1). The first key encrypts, and all of them
// decrypt. So a key can be replaced while old files stay readable.
type Keys struct {
	recipient  age.Recipient
	identities []age.Identity
}

// NewKey returns the text of a file with a new key.
func NewKey() (string, error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", fmt.Errorf("make a key: %w", err)
	}
	return fmt.Sprintf("# Without this key, nobody can restore the backups. Keep a copy outside of the cluster.\n%s\n", key), nil
}

// ReadKeys reads a file with a key in each line, as NewKey and age-keygen write it. It returns nil if name is empty.
func ReadKeys(name string) (*Keys, error) {
	if name == "" {
		return nil, nil
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if wide, is := bytes.CutPrefix(text, []byte("\xff\xfe")); is { // PowerShell writes UTF-16. Keys are ASCII.
		text = bytes.ReplaceAll(wide, []byte{0}, nil)
	}
	var lines [][]byte
	for line := range bytes.Lines(bytes.TrimPrefix(text, []byte("\ufeff"))) {
		lines = append(lines, bytes.TrimSpace(line))
	}
	identities, err := age.ParseIdentities(bytes.NewReader(bytes.Join(lines, []byte("\n"))))
	if err == nil { // The error is not shown, because it may quote a secret.
		switch first := identities[0].(type) {
		case *age.X25519Identity:
			return &Keys{first.Recipient(), identities}, nil
		case *age.HybridIdentity:
			return &Keys{first.Recipient(), identities}, nil
		}
	}
	return nil, fmt.Errorf("%s is not a key file: want lines that begin with AGE-SECRET-KEY-; okapi backup key makes such a file", name)
}

// Encrypt encrypts what fill writes.
func (k *Keys) Encrypt(to io.Writer, fill func(to io.Writer) error) error {
	plain, err := age.Encrypt(to, k.recipient)
	if err != nil {
		return fmt.Errorf("encrypt: %w", err)
	}
	if err := fill(plain); err != nil {
		return err
	}
	return plain.Close()
}

// ErrWrongKey says that none of the keys decrypts a file.
var ErrWrongKey = errors.New("it is encrypted with another key: add that key to --backup-key-file")

// Decrypt returns the content of an encrypted file. Its reader fails if the file was changed or cut.
func (k *Keys) Decrypt(from io.Reader) (io.Reader, error) {
	plain, err := age.Decrypt(from, k.identities...)
	if _, is := errors.AsType[*age.NoIdentityMatchError](err); is {
		return nil, ErrWrongKey
	}
	return plain, err
}
