package obs

// CertificateExpiry describes a gauge that Kafka nodes and ZooKeeper servers share, so that one alert covers
// both.
var CertificateExpiry = &Desc{
	Name: "kalda_listener_certificate_expiry_timestamp_seconds", Kind: KindGauge,
	Help: "When the listener's certificate expires.", Labels: []string{"listener"},
}
