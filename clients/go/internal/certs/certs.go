// Package certs reads a client's certificate directory.
package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
)

const derSequence = 0x30

var (
	pemBlock  = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----([^-]*)(-----END)?`)
	notBase64 = regexp.MustCompile(`[^A-Za-z0-9+/=]`)
	// UTF-16 adds zero bytes to ASCII text, and text copied from JSON has escaped line ends.
	encodingNoise = regexp.MustCompile(`\x00|\\[rn]`)
)

// Directory holds the files that "kv_client cert client" creates, or those of a Kubernetes secret.
type Directory struct {
	path     string
	lastGood atomic.Pointer[tls.Config]
}

// Open checks that the files can be loaded. A later change of the working directory does not affect the result.
func Open(path string) (*Directory, error) {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	config, err := load(absolute)
	if err != nil {
		return nil, err
	}
	directory := &Directory{path: absolute}
	directory.lastGood.Store(config)
	return directory, nil
}

// Config reads the files again. If they cannot be loaded, as during a renewal, it returns the last valid result.
func (d *Directory) Config() *tls.Config {
	if config, err := load(d.path); err == nil {
		d.lastGood.Store(config)
	}
	return d.lastGood.Load()
}

func load(directory string) (*tls.Config, error) {
	name := filepath.Join(directory, "client")
	if _, err := os.Stat(name + ".crt"); errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(directory, "tls.crt")); err == nil {
			name = filepath.Join(directory, "tls")
		}
	}
	identity, err := loadIdentity(name+".crt", name+".key")
	if err != nil {
		return nil, err
	}
	roots, err := loadRoots(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{identity}}, nil
}

// loadIdentity finds the certificate that matches the key, and moves it to the front of the chain.
func loadIdentity(certificateFile, keyFile string) (tls.Certificate, error) {
	chain, err := readBlocks(certificateFile, "CERTIFICATE")
	if err != nil {
		return tls.Certificate{}, err
	}
	keys, err := readBlocks(keyFile, "PRIVATE KEY")
	if err != nil {
		return tls.Certificate{}, err
	}
	var firstErr error
	for index := range chain {
		ordered := slices.Concat(chain[index:], chain[:index])
		identity, err := tls.X509KeyPair(slices.Concat(ordered...), keys[0])
		if err == nil {
			return identity, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return tls.Certificate{}, fmt.Errorf("cannot use %s with %s: %w", certificateFile, keyFile, firstErr)
}

func loadRoots(file string) (*x509.CertPool, error) {
	blocks, err := readBlocks(file, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(slices.Concat(blocks...)) {
		return nil, fmt.Errorf("%s has no valid certificate", file)
	}
	return roots, nil
}

// readBlocks reads a DER file, or the blocks of a PEM file whose label ends with label. It returns at least one block,
// each in the strict PEM form that the standard library requires.
func readBlocks(file, label string) ([][]byte, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(content, []byte{derSequence}) && !pemBlock.Match(content) {
		return [][]byte{pem.EncodeToMemory(&pem.Block{Type: label, Bytes: content})}, nil
	}
	text := encodingNoise.ReplaceAll(content, nil)
	if label == "PRIVATE KEY" && bytes.Contains(text, []byte("ENCRYPTED")) {
		return nil, fmt.Errorf("%s has a passphrase; remove it with openssl pkey", file)
	}
	var blocks [][]byte
	for _, match := range pemBlock.FindAllSubmatch(text, -1) {
		if !bytes.HasSuffix(match[1], []byte(label)) {
			continue
		}
		der, err := base64.StdEncoding.AppendDecode(nil, notBase64.ReplaceAll(match[2], nil))
		// Only the first value counts, because OpenSSL appends settings to a TRUSTED CERTIFICATE.
		var value asn1.RawValue
		if err == nil {
			_, err = asn1.Unmarshal(der, &value)
		}
		if err != nil || match[3] == nil {
			return nil, fmt.Errorf("%s has a truncated or damaged %s", file, label)
		}
		blocks = append(blocks, pem.EncodeToMemory(&pem.Block{Type: label, Bytes: value.FullBytes}))
	}
	if blocks == nil {
		return nil, fmt.Errorf("%s has no %s in PEM or DER form", file, label)
	}
	return blocks, nil
}
