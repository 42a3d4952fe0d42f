package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/net/http2"
)

// connectionsCommand opens connections with client certificates, one after the other on each of several threads. A
// connection counts once the server has sent its settings, because only then has it verified the certificate.
func connectionsCommand(arguments []string) (result, error) {
	flags, endpoint := newFlags("connections")
	total := flags.Int("total", 1000, "connections")
	clients := flags.Int("clients", 10, "threads that open them")
	directory := flags.String("certificates", "", "where ca.crt, client.crt and client.key are")
	_ = flags.Parse(arguments)

	own, err := tls.LoadX509KeyPair(filepath.Join(*directory, "client.crt"), filepath.Join(*directory, "client.key"))
	if err != nil {
		return result{}, err
	}
	bundle, err := os.ReadFile(filepath.Join(*directory, "ca.crt"))
	if err != nil {
		return result{}, err
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(bundle) {
		return result{}, errors.New("ca.crt holds no certificate")
	}
	config := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: authorities, NextProtos: []string{"h2"}}

	return repeat(*clients, *total, 0, func(int) error { return connectOnce(*endpoint, config) }), nil
}

func connectOnce(endpoint string, config *tls.Config) error {
	conn, err := tls.Dial("tcp", endpoint, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		return err
	}
	framer := http2.NewFramer(conn, conn)
	if err := framer.WriteSettings(); err != nil {
		return err
	}
	_, err = framer.ReadFrame()
	return err
}
