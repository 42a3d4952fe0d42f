package main

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// newClient logs in if `user` is NAME:PASSWORD. Otherwise it does not wait for a member.
func newClient(user string, endpoints ...string) (*clientv3.Client, error) {
	config := clientv3.Config{
		TLS:       security(),
		Endpoints: endpoints,
		// A member that was killed is tried again soon after it is back.
		BackoffWaitBetween:   50 * time.Millisecond,
		DialKeepAliveTime:    2 * time.Second,
		DialKeepAliveTimeout: 2 * time.Second,
		Logger:               zap.NewNop(),
	}
	if user != "" {
		config.Username, config.Password, _ = strings.Cut(user, ":")
		config.DialTimeout = time.Second
	}
	return clientv3.New(config)
}

// connect waits until the user can log in. If the run stops before that, the client is anonymous.
func (r *run) connect(endpoints ...string) *clientv3.Client {
	for r.user != "" && r.sleep(retryPause) {
		if client, err := newClient(r.user, endpoints...); err == nil {
			return client
		}
	}
	client, err := newClient("", endpoints...)
	if err != nil {
		fail(err)
	}
	return client
}

// security is nil where connections are in cleartext.
func security() *tls.Config {
	directory := os.Getenv("TRAFFIC_TLS")
	if directory == "" {
		return nil
	}
	return &tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own, err := tls.LoadX509KeyPair(filepath.Join(directory, "client.crt"), filepath.Join(directory, "client.key"))
			return &own, err
		},
		// Go reads authorities once. These clients outlive them, so they verify by themselves.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			return verify(state.PeerCertificates, filepath.Join(directory, "ca.crt"))
		},
	}
}

func verify(chain []*x509.Certificate, bundlePath string) error {
	bundle, err := os.ReadFile(bundlePath)
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{DNSName: "127.0.0.1", Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM(bundle)
	for _, between := range chain[1:] {
		options.Intermediates.AddCert(between)
	}
	_, err = chain[0].Verify(options)
	return err
}
