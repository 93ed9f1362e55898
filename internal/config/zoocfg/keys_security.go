package zoocfg

import (
	"github.com/kalda/kalda/internal/config/schema"
)

// securityKeys are about who may do what.
var securityKeys = []schema.Key{
	{
		Name: "DigestAuthenticationProvider.digestAlg", Type: schema.Str, Default: "SHA1",
		Valid: "word",
		Doc:   "Hash of the digest scheme: MD5, SHA-1, or any of the SHA-2 and SHA-3 families, by Java's name.",
	},
	{
		Name: "DigestAuthenticationProvider.enabled", Type: schema.Boolean, Default: "true",
		Doc: "Offer the digest scheme.",
	},
	{
		Name: "DigestAuthenticationProvider.superDigest", Type: schema.Password, Default: schema.Null,
		Doc: "super:<hash> of the one that may do everything.",
	},
	{
		Name: "IPAuthenticationProvider.usexforwardedfor", Type: schema.Boolean, Default: "false",
		Doc: "Take the address from X-Forwarded-For, for commands over HTTP.",
	},
	{
		Name: "X509AuthenticationProvider.superUser", Type: schema.Str, Default: schema.Null,
		Status: schema.Later,
		Doc:    "Certificate's name of the one that may do everything.",
	},
	{
		Name: "allowSaslFailedClients", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Let a client go on whose SASL login failed.",
	},
	{
		Name: "audit.enable", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Log who changed what.",
	},
	{
		Name: "audit.impl.class", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's audit logger.",
	},
	{
		Name: "client.certReload", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Read the certificates for clients again when the files change.",
	},
	{
		Name: "client.portUnification", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Accept TLS and plain connections of clients on one port.",
	},
	{
		Name: "enforce.auth.enabled", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Refuse requests of clients that did not authenticate.",
	},
	{
		Name: "enforce.auth.schemes", Type: schema.List, Default: "", Valid: "list", Status: schema.Later,
		Doc: "With which of these schemes.",
	},
	{
		Name: "ensembleAuthName", Type: schema.List, Default: "", Valid: "list", Status: schema.Later,
		Doc: "Names by which clients may call this ensemble.",
	},
	{
		Name: "fips-mode", Type: schema.Boolean, Default: "true", Status: schema.Nothing,
		Doc: "Java's choice of ciphers.",
	},
	{
		Name: "kerberos.canonicalizeHostNames", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Resolve host names for Kerberos.",
	},
	{
		Name: "kerberos.removeHostFromPrincipal", Type: schema.Boolean, Default: "false",
		Status: schema.Later,
		Doc:    "Leave the host out of a Kerberos identity.",
	},
	{
		Name: "kerberos.removeRealmFromPrincipal", Type: schema.Boolean, Default: "false",
		Status: schema.Later,
		Doc:    "Leave the realm out of a Kerberos identity.",
	},
	{
		Name: "letAnySaslUserDoX", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "A SASL user that may do everything: a leftover of the first releases.",
	},
	{
		Name: "sasl.serverconfig", Type: schema.Str, Default: "Server", Status: schema.Later,
		Doc: "JAAS section for clients' logins.",
	},
	{
		Name: "sessionRequireClientSASLAuth", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Refuse sessions without a SASL login.",
	},
	{
		Name: "ssl.authProvider", Type: schema.Str, Default: "x509", Status: schema.Later,
		Doc: "Scheme of certificates.",
	},
	{
		Name: "superUser", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "SASL user that may do everything; superUser.N for more.",
	},
}

// tlsKeys are about TLS.
var tlsKeys = []schema.Key{
	{
		Name: "ssl.allowReverseDnsLookup", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Look names up to verify a host.",
	},
	{
		Name: "ssl.ciphersuites", Type: schema.List, Default: schema.Null,
		Valid: "list", Status: schema.Later,
		Doc: "Ciphers.",
	},
	{
		Name: "ssl.clientAuth", Type: schema.Str, Default: "need",
		Valid: "anycase:none,want,need", Status: schema.Later,
		Doc: "Whether certificates are asked for, for clients.",
	},
	{
		Name: "ssl.clientHostnameVerification", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Verify the host that connects.",
	},
	{
		Name: "ssl.context.supplier.class", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's TLS.",
	},
	{
		Name: "ssl.crl", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Look for revoked certificates in lists.",
	},
	{
		Name: "ssl.enabledProtocols", Type: schema.List, Default: schema.Null,
		Valid: "list", Status: schema.Later,
		Doc: "Versions of TLS.",
	},
	{
		Name: "ssl.handshakeDetectionTimeoutMillis", Type: schema.Int, Default: "5000",
		Valid: "1..", Status: schema.Later,
		Doc: "How long a connection may take to begin TLS or not.",
	},
	{
		Name: "ssl.hostnameVerification", Type: schema.Boolean, Default: "true", Status: schema.Later,
		Doc: "Verify the host that was connected to.",
	},
	{
		Name: "ssl.keyStore.location", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File with the own certificate and key, for clients.",
	},
	{
		Name: "ssl.keyStore.password", Type: schema.Password, Default: schema.Null, Status: schema.Later,
		Doc: "Password of that file.",
	},
	{
		Name: "ssl.keyStore.passwordPath", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File that holds that password.",
	},
	{
		Name: "ssl.keyStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS", Status: schema.Later,
		Doc: "Its format; unset is by its suffix.",
	},
	{
		Name: "ssl.ocsp", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Ask for revoked certificates.",
	},
	{
		Name: "ssl.protocol", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "Version of TLS; unset is the newest of both sides.",
	},
	{
		Name: "ssl.quorum.allowReverseDnsLookup", Type: schema.Boolean, Default: "false",
		Status: schema.Later,
		Doc:    "Look names up to verify a host.",
	},
	{
		Name: "ssl.quorum.ciphersuites", Type: schema.List, Default: schema.Null,
		Valid: "list", Status: schema.Later,
		Doc: "Ciphers.",
	},
	{
		Name: "ssl.quorum.clientAuth", Type: schema.Str, Default: "need",
		Valid: "anycase:none,want,need", Status: schema.Later,
		Doc: "Whether certificates are asked for, between servers.",
	},
	{
		Name: "ssl.quorum.clientHostnameVerification", Type: schema.Boolean, Default: "true",
		Status: schema.Later,
		Doc:    "Verify the host that connects.",
	},
	{
		Name: "ssl.quorum.context.supplier.class", Type: schema.Str, Default: schema.Null,
		Status: schema.Nothing,
		Doc:    "Java's TLS.",
	},
	{
		Name: "ssl.quorum.crl", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Look for revoked certificates in lists.",
	},
	{
		Name: "ssl.quorum.enabledProtocols", Type: schema.List, Default: schema.Null,
		Valid: "list", Status: schema.Later,
		Doc: "Versions of TLS.",
	},
	{
		Name: "ssl.quorum.handshakeDetectionTimeoutMillis", Type: schema.Int, Default: "5000", Valid: "1..",
		Status: schema.Later,
		Doc:    "How long a connection may take to begin TLS or not.",
	},
	{
		Name: "ssl.quorum.hostnameVerification", Type: schema.Boolean, Default: "true", Status: schema.Later,
		Doc: "Verify the host that was connected to.",
	},
	{
		Name: "ssl.quorum.keyStore.location", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File with the own certificate and key, between servers.",
	},
	{
		Name: "ssl.quorum.keyStore.password", Type: schema.Password, Default: schema.Null,
		Status: schema.Later,
		Doc:    "Password of that file.",
	},
	{
		Name: "ssl.quorum.keyStore.passwordPath", Type: schema.Str, Default: schema.Null,
		Status: schema.Later,
		Doc:    "File that holds that password.",
	},
	{
		Name: "ssl.quorum.keyStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS", Status: schema.Later,
		Doc: "Its format; unset is by its suffix.",
	},
	{
		Name: "ssl.quorum.ocsp", Type: schema.Boolean, Default: "false", Status: schema.Later,
		Doc: "Ask for revoked certificates.",
	},
	{
		Name: "ssl.quorum.protocol", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "Version of TLS; unset is the newest of both sides.",
	},
	{
		Name: "ssl.quorum.trustStore.location", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File with the certificates that are trusted, between servers.",
	},
	{
		Name: "ssl.quorum.trustStore.password", Type: schema.Password, Default: schema.Null,
		Status: schema.Later,
		Doc:    "Password of that file.",
	},
	{
		Name: "ssl.quorum.trustStore.passwordPath", Type: schema.Str, Default: schema.Null,
		Status: schema.Later,
		Doc:    "File that holds that password.",
	},
	{
		Name: "ssl.quorum.trustStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS", Status: schema.Later,
		Doc: "Its format; unset is by its suffix.",
	},
	{
		Name: "ssl.sslProvider", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's TLS.",
	},
	{
		Name: "ssl.trustStore.location", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File with the certificates that are trusted, for clients.",
	},
	{
		Name: "ssl.trustStore.password", Type: schema.Password, Default: schema.Null, Status: schema.Later,
		Doc: "Password of that file.",
	},
	{
		Name: "ssl.trustStore.passwordPath", Type: schema.Str, Default: schema.Null, Status: schema.Later,
		Doc: "File that holds that password.",
	},
	{
		Name: "ssl.trustStore.type", Type: schema.Str, Default: schema.Null,
		Valid:  "anycase:JKS,PEM,PKCS12,BCFKS",
		Status: schema.Later,
		Doc:    "Its format; unset is by its suffix.",
	},
}
