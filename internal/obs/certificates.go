package obs

// CertificateExpiry describes a gauge that Kafka nodes and ZooKeeper servers share, so that one alert covers
// both.
var CertificateExpiry = &Desc{
	Name: "kalda_listener_certificate_expiry_timestamp_seconds", Kind: KindGauge,
	Help: "When the listener's certificate expires.", Labels: []string{"listener"},
}

// ChainExpiry is like CertificateExpiry, but also covers the certificate's issuers.
var ChainExpiry = &Desc{
	Name: "kalda_listener_chain_expiry_timestamp_seconds", Kind: KindGauge,
	Help: "When the listener's certificate, or one of its issuers, expires.", Labels: []string{"listener"},
}
