package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// security translates CLIENT_SECURITY, which ../python/adapter.py describes.
func security() []kgo.Opt {
	settings := map[string]string{}
	if text := os.Getenv("CLIENT_SECURITY"); text != "" {
		must(json.Unmarshal([]byte(text), &settings))
	}
	var options []kgo.Opt
	user, password := settings["sasl.username"], settings["sasl.password"]
	switch settings["sasl.mechanism"] {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: password}.AsMechanism()))
	}
	if !strings.HasSuffix(settings["security.protocol"], "SSL") {
		return options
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
	return append(options, kgo.DialTLSConfig(config))
}
