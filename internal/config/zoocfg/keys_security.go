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
		Name: "SASLAuthenticationProvider.superPassword", Type: schema.Password, Default: schema.Null,
		Doc: "Replaces the password of user_super in the JAAS section.",
	},
	{
		Name: "X509AuthenticationProvider.superUser", Type: schema.Str, Default: schema.Null,
		Doc: "Certificate's name of the one that may do everything.",
	},
	{
		Name: "allowSaslFailedClients", Type: schema.Boolean, Default: "false",
		Doc: "Let a client go on whose SASL login failed.",
	},
	{
		Name: "audit.enable", Type: schema.Boolean, Default: "false",
		Doc: "Log each write of this server's clients, with user, address and result.",
	},
	{
		Name: "audit.impl.class", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Audit events go to the server log; a custom class stops the start.",
	},
	{
		Name: "client.certReload", Type: schema.Boolean, Default: "false",
		Doc: "Kalda reloads changed stores whether this is set or not.",
	},
	{
		Name: "client.portUnification", Type: schema.Boolean, Default: "false",
		Doc: "Accept TLS and plain connections of clients on one port.",
	},
	{
		Name: "enforce.auth.enabled", Type: schema.Boolean, Default: "false",
		Doc: "Refuse requests of clients that did not authenticate.",
	},
	{
		Name: "enforce.auth.schemes", Type: schema.List, Default: "", Valid: "list",
		Doc: "With which of these schemes.",
	},
	{
		Name: "ensembleAuthName", Type: schema.List, Default: "", Valid: "list",
		Doc: "Names by which clients may call this ensemble.",
	},
	{
		Name: "fips-mode", Type: schema.Boolean, Default: "true",
		Doc: "When false, a name in a certificate may have only one wildcard. Host name verification and DIGEST-MD5 work whatever this says.",
	},
	{
		Name: "kerberos.canonicalizeHostNames", Type: schema.Boolean, Default: "false",
		Doc: "Use the servers' canonical DNS names in the quorum's Kerberos principals.",
	},
	{
		Name: "kerberos.removeHostFromPrincipal", Type: schema.Boolean, Default: "false",
		Doc: "Leave the host out of a Kerberos identity.",
	},
	{
		Name: "kerberos.removeRealmFromPrincipal", Type: schema.Boolean, Default: "false",
		Doc: "Leave the realm out of a Kerberos identity.",
	},
	{
		Name: "letAnySaslUserDoX", Type: schema.Str, Default: schema.Null,
		Doc: "A sasl ACL entry with this name applies to every SASL user.",
	},
	{
		Name: "sasl.serverconfig", Type: schema.Str, Default: "Server",
		Doc: "JAAS section for clients' logins.",
	},
	{
		Name: "security.auth_to_local", Type: schema.Str, Default: "DEFAULT",
		Doc: "Rules that map Kerberos principals to names, separated by blanks.",
	},
	{
		Name: "sessionRequireClientSASLAuth", Type: schema.Boolean, Default: "false",
		Doc: "Refuse sessions without a SASL login.",
	},
	{
		Name: "ssl.authProvider", Type: schema.Str, Default: "x509",
		Doc: "Scheme of client certificates; only x509 is supported.",
	},
	{
		Name: "superUser", Type: schema.Str, Default: schema.Null,
		Doc: "SASL user that may do everything; superUser.N for more.",
	},
}

// tlsKeys are about TLS.
var tlsKeys = []schema.Key{
	{
		Name: "ssl.allowReverseDnsLookup", Type: schema.Boolean, Default: "false",
		Doc: "Look names up to verify a host.",
	},
	{
		Name: "ssl.ciphersuites", Type: schema.List, Default: schema.Null,
		Valid: "list",
		Doc:   "Ciphers.",
	},
	{
		Name: "ssl.clientAuth", Type: schema.Str, Default: "need",
		Valid: "anycase:none,want,need",
		Doc:   "Whether certificates are asked for, for clients.",
	},
	{
		Name: "ssl.clientHostnameVerification", Type: schema.Boolean, Default: "false",
		Doc: "Verify the host that connects.",
	},
	{
		Name: "ssl.context.supplier.class", Type: schema.Str, Default: schema.Null,
		Doc: "Java classes cannot be loaded: setting it stops the start.",
	},
	{
		Name: "ssl.crl", Type: schema.Boolean, Default: "false",
		Doc: "Revocation checks are not supported: true stops the start.",
	},
	{
		Name: "ssl.enabledProtocols", Type: schema.List, Default: schema.Null,
		Valid: "list",
		Doc:   "Versions of TLS.",
	},
	{
		Name: "ssl.handshakeDetectionTimeoutMillis", Type: schema.Int, Default: "5000",
		Valid: "1..", Status: schema.Nothing,
		Doc: "The first bytes decide, within the port's usual timeout.",
	},
	{
		Name: "ssl.hostnameVerification", Type: schema.Boolean, Default: "true",
		Doc: "Verify the host that was connected to.",
	},
	{
		Name: "ssl.keyStore.location", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File with the own certificate and key, for clients.",
	},
	{
		Name: "ssl.keyStore.password", Type: schema.Password, Default: schema.Null,
		Doc: "Password of that file.",
	},
	{
		Name: "ssl.keyStore.passwordPath", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File that holds that password.",
	},
	{
		Name: "ssl.keyStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS",
		Doc:   "JKS, PKCS12 and PEM are recognized by content; BCFKS stops the start.",
	},
	{
		Name: "ssl.ocsp", Type: schema.Boolean, Default: "false",
		Doc: "Revocation checks are not supported: true stops the start.",
	},
	{
		Name: "ssl.protocol", Type: schema.Str, Default: schema.Null,
		Doc: "Version of TLS; unset is the newest of both sides.",
	},
	{
		Name: "ssl.quorum.allowReverseDnsLookup", Type: schema.Boolean, Default: "true",
		Doc: "Look names up to verify a host.",
	},
	{
		Name: "ssl.quorum.ciphersuites", Type: schema.List, Default: schema.Null,
		Valid: "list",
		Doc:   "Ciphers.",
	},
	{
		Name: "ssl.quorum.clientAuth", Type: schema.Str, Default: "need",
		Valid: "anycase:none,want,need",
		Doc:   "Whether certificates are asked for, between servers.",
	},
	{
		Name: "ssl.quorum.clientHostnameVerification", Type: schema.Boolean, Default: "true",
		Doc: "Verify the host that connects.",
	},
	{
		Name: "ssl.quorum.context.supplier.class", Type: schema.Str, Default: schema.Null,
		Doc: "Java classes cannot be loaded: setting it stops the start.",
	},
	{
		Name: "ssl.quorum.crl", Type: schema.Boolean, Default: "false",
		Doc: "Revocation checks are not supported: true stops the start.",
	},
	{
		Name: "ssl.quorum.enabledProtocols", Type: schema.List, Default: schema.Null,
		Valid: "list",
		Doc:   "Versions of TLS.",
	},
	{
		Name: "ssl.quorum.handshakeDetectionTimeoutMillis", Type: schema.Int, Default: "5000", Valid: "1..",
		Status: schema.Nothing,
		Doc:    "The first bytes decide, within the port's usual timeout.",
	},
	{
		Name: "ssl.quorum.hostnameVerification", Type: schema.Boolean, Default: "true",
		Doc: "Verify the host that was connected to.",
	},
	{
		Name: "ssl.quorum.keyStore.location", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File with the own certificate and key, between servers.",
	},
	{
		Name: "ssl.quorum.keyStore.password", Type: schema.Password, Default: schema.Null,
		Doc: "Password of that file.",
	},
	{
		Name: "ssl.quorum.keyStore.passwordPath", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File that holds that password.",
	},
	{
		Name: "ssl.quorum.keyStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS",
		Doc:   "JKS, PKCS12 and PEM are recognized by content; BCFKS stops the start.",
	},
	{
		Name: "ssl.quorum.ocsp", Type: schema.Boolean, Default: "false",
		Doc: "Revocation checks are not supported: true stops the start.",
	},
	{
		Name: "ssl.quorum.protocol", Type: schema.Str, Default: schema.Null,
		Doc: "Version of TLS; unset is the newest of both sides.",
	},
	{
		Name: "ssl.quorum.trustStore.location", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File with the certificates that are trusted, between servers.",
	},
	{
		Name: "ssl.quorum.trustStore.password", Type: schema.Password, Default: schema.Null,
		Doc: "Password of that file.",
	},
	{
		Name: "ssl.quorum.trustStore.passwordPath", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File that holds that password.",
	},
	{
		Name: "ssl.quorum.trustStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS",
		Doc:   "JKS, PKCS12 and PEM are recognized by content; BCFKS stops the start.",
	},
	{
		Name: "ssl.sslProvider", Type: schema.Str, Default: schema.Null, Status: schema.Nothing,
		Doc: "Java's TLS.",
	},
	{
		Name: "ssl.trustStore.location", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File with the certificates that are trusted, for clients.",
	},
	{
		Name: "ssl.trustStore.password", Type: schema.Password, Default: schema.Null,
		Doc: "Password of that file.",
	},
	{
		Name: "ssl.trustStore.passwordPath", Type: schema.Str, Default: schema.Null, Valid: "path",
		Doc: "File that holds that password.",
	},
	{
		Name: "ssl.trustStore.type", Type: schema.Str, Default: schema.Null,
		Valid: "anycase:JKS,PEM,PKCS12,BCFKS",
		Doc:   "JKS, PKCS12 and PEM are recognized by content; BCFKS stops the start.",
	},
}
