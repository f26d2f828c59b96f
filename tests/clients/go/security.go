package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

// security translates CLIENT_SECURITY, which ../python/adapter.py describes.
func security() []kgo.Opt {
	settings := map[string]string{}
	if text := os.Getenv("CLIENT_SECURITY"); text != "" {
		must(json.Unmarshal([]byte(text), &settings))
	}
	if settings["security.protocol"] != "SSL" {
		return nil
	}
	trusted, err := os.ReadFile(settings["ssl.truststore.location"])
	must(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	if path := settings["ssl.keystore.location"]; path != "" {
		own, err := tls.LoadX509KeyPair(path, path)
		must(err)
		config.Certificates = []tls.Certificate{own}
	}
	return []kgo.Opt{kgo.DialTLSConfig(config)}
}
