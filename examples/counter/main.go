// Counter adds 1 to a shared counter and prints the sum. It shows each way to log in to ZooKeeper:
//
//	counter -servers zk1:2281/shop -ca ensemble/ca.crt -cert ensemble/clients/shop.pem
//	ZK_PASSWORD=secret counter -servers zk1:2181/shop -user shop
//	counter -servers zk1:2181/shop -user shop@EXAMPLE.COM -keytab shop.keytab
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/kalda/kalda/recipes"
)

var (
	servers  = flag.String("servers", "localhost:2181", "the connect string, with an optional chroot")
	caFile   = flag.String("ca", "", "use TLS, and trust the certificates in this PEM file")
	certFile = flag.String("cert", "", "with -ca: a PEM file with the client's key and certificate")
	user     = flag.String("user", "", "log in with SASL, using $ZK_PASSWORD or -keytab")
	keytab   = flag.String("keytab", "", "use Kerberos, with the user's keys from this file")
	service  = flag.String("service", "zookeeper", "with -keytab: the servers' service name or principal")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	config := recipes.Config{Servers: []string{*servers}, Logger: slog.Default()}
	switch {
	case *keytab != "":
		config.SASL = recipes.Kerberos{Principal: *user, Keytab: *keytab, Service: *service}
	case *user != "":
		config.SASL = recipes.DigestMD5{User: *user, Password: os.Getenv("ZK_PASSWORD")}
	}
	if *caFile != "" || *certFile != "" {
		if config.TLS, err = loadTLS(); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := recipes.Connect(ctx, config)
	if err != nil {
		return err
	}
	defer client.Close()
	sum, err := client.Add(ctx, "/runs", 1)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(os.Stdout, "runs:", sum)
	return err
}

func loadTLS() (*tls.Config, error) {
	authorities, err := os.ReadFile(*caFile)
	if err != nil {
		return nil, fmt.Errorf("-ca: %w", err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("-ca: %s holds no certificate", *caFile)
	}
	if *certFile != "" {
		certificate, err := tls.LoadX509KeyPair(*certFile, *certFile)
		if err != nil {
			return nil, fmt.Errorf("-cert: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}
