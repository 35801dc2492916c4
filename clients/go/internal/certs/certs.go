// Package certs reads a client's certificate directory.
package certs

import (
	"bytes"
	"cmp"
	"crypto/rsa"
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

const (
	derSequence = 0x30
	// minRSABits is the shortest RSA key that OpenSSL, and therefore a server, accepts.
	minRSABits = 2048
)

var (
	pemBlock  = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----([^-]*)(-----END)?`)
	notBase64 = regexp.MustCompile(`[^A-Za-z0-9+/=]`)
	// UTF-16 adds zero bytes to ASCII text, and text copied from JSON has escaped line ends.
	encodingNoise = regexp.MustCompile(`\x00|\\[rn]`)
)

// Directory holds the files that "kv_client cert client" creates, or those of a Kubernetes secret.
type Directory struct {
	path     string
	lastGood atomic.Pointer[Credentials]
}

// Credentials is the content of a directory at one time.
type Credentials struct {
	*tls.Config
	// Chain identifies the certificates that the client presents.
	Chain string
}

// Open checks that the files can be loaded. A later change of the working directory does not affect the result.
func Open(path string) (*Directory, error) {
	absolute, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	credentials, err := load(absolute)
	if err != nil {
		return nil, err
	}
	directory := &Directory{path: absolute}
	directory.lastGood.Store(credentials)
	return directory, nil
}

// Load reads the files again. If they cannot be loaded, as during a renewal, it returns the last valid result.
func (d *Directory) Load() *Credentials {
	if credentials, err := load(d.path); err == nil {
		d.lastGood.Store(credentials)
	}
	return d.lastGood.Load()
}

func load(directory string) (*Credentials, error) {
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
	if key, ok := identity.Leaf.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() < minRSABits {
		return nil, fmt.Errorf("the key in %s.key is too short for TLS (%d bits); "+
			"create a certificate with an elliptic-curve key, or an RSA key of at least %d bits", name, key.N.BitLen(), minRSABits)
	}
	authorities, err := loadAuthorities(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	for _, authority := range authorities {
		roots.AddCert(authority)
	}
	identity.Certificate = completeChain(identity.Certificate, authorities)
	// With Config.Certificates, crypto/tls would silently send nothing if the server does not list the issuer.
	present := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &identity, nil }
	config := &tls.Config{RootCAs: roots, GetClientCertificate: present}
	return &Credentials{config, string(slices.Concat(identity.Certificate...))}, nil
}

// completeChain appends the intermediate CAs that the chain lacks, because the server may know only the root.
func completeChain(chain [][]byte, authorities []*x509.Certificate) [][]byte {
	for index := 0; index < len(chain); index++ {
		certificate, err := x509.ParseCertificate(chain[index])
		if err != nil {
			continue
		}
		for _, authority := range authorities {
			isRoot := bytes.Equal(authority.RawSubject, authority.RawIssuer)
			isPresent := slices.ContainsFunc(chain, func(der []byte) bool { return bytes.Equal(der, authority.Raw) })
			if !isRoot && !isPresent && certificate.CheckSignatureFrom(authority) == nil {
				chain = append(chain, authority.Raw)
			}
		}
	}
	return chain
}

// loadIdentity finds the key's certificate that expires last, and moves it to the front of the chain.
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
	var latest tls.Certificate
	for index := range chain {
		ordered := slices.Concat(chain[index:], chain[:index])
		identity, err := tls.X509KeyPair(slices.Concat(ordered...), keys[0])
		if err == nil {
			identity.Leaf, err = x509.ParseCertificate(identity.Certificate[0])
		}
		if err == nil && (latest.Leaf == nil || identity.Leaf.NotAfter.After(latest.Leaf.NotAfter)) {
			latest = identity
		}
		firstErr = cmp.Or(firstErr, err)
	}
	if latest.Leaf != nil {
		return latest, nil
	}
	return tls.Certificate{}, fmt.Errorf("cannot use %s with %s: %w", certificateFile, keyFile, firstErr)
}

func loadAuthorities(file string) ([]*x509.Certificate, error) {
	blocks, err := readBlocks(file, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	var authorities []*x509.Certificate
	for _, text := range blocks {
		block, _ := pem.Decode(text)
		if authority, err := x509.ParseCertificate(block.Bytes); err == nil {
			authorities = append(authorities, authority)
		}
	}
	if authorities == nil {
		return nil, fmt.Errorf("%s has no valid certificate", file)
	}
	return authorities, nil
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
