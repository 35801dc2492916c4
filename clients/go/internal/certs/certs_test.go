package certs

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// issue writes a new self-signed certificate with its key, and returns the certificate. It applies edit to each file.
func issue(t *testing.T, directory string, edit func(string) string) []byte {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, public, key))
	for name, block := range map[string]*pem.Block{
		"ca.crt":     {Type: "CERTIFICATE", Bytes: der},
		"client.crt": {Type: "CERTIFICATE", Bytes: der},
		"client.key": {Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))},
	} {
		text := edit(string(pem.EncodeToMemory(block)))
		if err := os.WriteFile(filepath.Join(directory, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return der
}

func TestEditedFilesAreRead(t *testing.T) {
	for name, edit := range map[string]func(string) string{
		"CRLF":     strings.NewReplacer("\n", "\r\n").Replace,
		"indented": strings.NewReplacer("\n", "\n\n    ").Replace,
		"one line": strings.NewReplacer("\n", "").Replace,
		"JSON":     strings.NewReplacer("\n", `\n`).Replace,
		"BOM":      func(text string) string { return "\uFEFF" + text },
		"glued":    func(text string) string { return strings.TrimSpace(text) + text },
		"UTF-16":   func(text string) string { return "\xfe\xff" + strings.ReplaceAll(text, "", "\x00") },
	} {
		directory := t.TempDir()
		issue(t, directory, edit)
		if _, err := Open(directory); err != nil {
			t.Error(name, err)
		}
	}
}

func TestARelativePathIsReloadedAfterChdirUnlessAFileIsTruncated(t *testing.T) {
	path := t.TempDir()
	original := must(os.Getwd())
	issue(t, path, strings.Clone)
	must(0, os.Chdir(path))
	directory := must(Open("."))
	must(0, os.Chdir(original))
	renewed := issue(t, path, strings.Clone)
	if !bytes.Equal(must(directory.Load().GetClientCertificate(nil)).Certificate[0], renewed) {
		t.Error("the renewed certificate is not used")
	}
	issue(t, path, func(text string) string { return text + text[:60] })
	if !bytes.Equal(must(directory.Load().GetClientCertificate(nil)).Certificate[0], renewed) {
		t.Error("the last valid certificate is not used")
	}
}

func TestTheLatestCertificateIsSentWithAnIntermediateFromTheCAFile(t *testing.T) {
	path := t.TempDir()
	save := func(name, label string, blocks ...[]byte) {
		var text []byte
		for _, der := range blocks {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})...)
		}
		must(0, os.WriteFile(filepath.Join(path, name), text, 0o600))
	}
	public, key, _ := ed25519.GenerateKey(nil)
	sign := func(name, issuer string, left time.Duration) []byte {
		template := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(left),
			BasicConstraintsValid: true, IsCA: name != "user",
		}
		parent := &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}
		return must(x509.CreateCertificate(rand.Reader, template, parent, public, key))
	}
	intermediate, renewed := sign("team", "root", time.Hour), sign("user", "team", time.Hour)
	save("ca.crt", "CERTIFICATE", intermediate, sign("root", "root", time.Hour))
	save("client.crt", "CERTIFICATE", sign("user", "team", -time.Hour), renewed)
	save("client.key", "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))
	chain := must(must(Open(path)).Load().GetClientCertificate(nil)).Certificate
	if !bytes.Equal(chain[0], renewed) || !bytes.Equal(chain[len(chain)-1], intermediate) {
		t.Error("the chain must start with the renewed certificate and end with the intermediate CA")
	}
}
