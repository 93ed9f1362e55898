package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
)

const (
	aivenPlugin = "io.aiven.kafka.tieredstorage.RemoteStorageManager"
	aivenFolder = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"
	aivenS3     = "io.aiven.kafka.tieredstorage.storage.s3.S3Storage"
)

// RemoteStore says where a broker keeps remote segments: in Folder, or else in Bucket.
type RemoteStore struct {
	Folder, Bucket string
	Prefix         string // of all object keys
	UploadRate     int64  // the limit that is set for Aiven's plug-in, in bytes per second, or 0
	CacheBytes     int64  // the memory for remote records
	PartBytes      int64  // the part size that is set for Aiven's plug-in, or 0 for uploads in one request

	Endpoint        string
	Region          string // If empty, the server is asked.
	PathStyle       *bool  // If nil, the endpoint decides.
	StorageClass    string
	SkipCertificate bool

	CredentialsSource, CredentialsFile, CredentialsEndpoint string
	KeyID, SecretKey, SessionToken                          string
}

// HasTieredStorage reports whether tiered storage is on. A controller only needs to know that the brokers
// have a store.
func (s *Server) HasTieredStorage() bool {
	return s.RemoteStore != nil || !s.zooKeeper && !s.Broker && s.Bool(setting.RemoteLogStorageSystemEnable)
}

// pluginSetting returns a setting of Aiven's plug-in, or "".
func (s Scope) pluginSetting(name string) string {
	return strings.TrimSpace(s.values[s.String(setting.RemoteLogStorageManagerImplPrefix)+name])
}

// MetadataTopicSetting returns a setting of __remote_log_metadata, such as "num.partitions".
func (s Scope) MetadataTopicSetting(name string, fallback int) int {
	if n, err := s.metadataTopicSetting(name); err == nil && n != 0 {
		return n
	}
	return fallback
}

func (s Scope) metadataTopicSetting(name string) (n int, err error) {
	key := s.String(setting.RemoteLogMetadataManagerImplPrefix) + "remote.log.metadata.topic." + name
	if value, set := s.values[key]; set {
		if n, err = strconv.Atoi(strings.TrimSpace(value)); err != nil || n < 1 || n > math.MaxInt16 {
			return 0, fmt.Errorf("%s=%s is not a number from 1 to 32767", key, value)
		}
	}
	return n, nil
}

// deriveRemoteStore derives Server.RemoteStore.
func (l *loader) deriveRemoteStore() {
	system, storeURL := setting.RemoteLogStorageSystemEnable, l.String(setting.KaldaRemoteStorageURL)
	switch named := storeURL+l.String(setting.RemoteLogStorageManagerClassName) != ""; {
	case !l.Bool(system):
		if storeURL != "" {
			l.warn(setting.KaldaRemoteStorageURL.Name(), "kalda.remote.storage.url has no effect without remote.log.storage.system.enable=true")
		}
	case l.zooKeeper:
		l.warn(system.Name(), "remote.log.storage.system.enable has no effect: tiered storage needs KRaft mode")
	case l.Broker && !named: // Release 0.2.0 starts with such a file.
		l.warn(system.Name(), "remote.log.storage.system.enable has no effect until kalda.remote.storage.url names a store")
	case l.Broker:
		l.readRemoteStore()
	}
}

func (l *loader) readRemoteStore() {
	metadataPlugin := setting.RemoteLogMetadataManagerClassName
	if l.String(metadataPlugin) != l.Key(metadataPlugin.Name()).Default {
		l.fail(metadataPlugin.Name(), "Kalda runs no Java plug-ins, and keeps this metadata in __remote_log_metadata")
	}
	for _, name := range []string{"num.partitions", "replication.factor", "min.isr"} {
		if _, err := l.metadataTopicSetting(name); err != nil {
			l.fail(setting.RemoteLogStorageSystemEnable.Name(), err.Error())
		}
	}
	store := l.s3Settings()
	store.CacheBytes = l.Int64(setting.KaldaRemoteCacheBytes)
	switch plugin := l.String(setting.RemoteLogStorageManagerClassName); {
	case plugin != "" && plugin != aivenPlugin:
		l.fail(setting.RemoteLogStorageManagerClassName.Name(), "Kalda runs no Java plug-ins, and supports only the storage format of "+aivenPlugin)
	case plugin != "" && l.String(setting.KaldaRemoteStorageURL) != "":
		l.fail(setting.KaldaRemoteStorageURL.Name(), "only one of this key and remote.log.storage.manager.class.name may name the store")
	case plugin != "":
		if err := l.readPluginStore(store); err != nil {
			l.fail(setting.RemoteLogStorageManagerClassName.Name(), err.Error())
		}
	default:
		if err := store.ParseURL(l.String(setting.KaldaRemoteStorageURL)); err != nil {
			key := setting.KaldaRemoteStorageURL.Name()
			l.errs = append(l.errs, errors.New(l.locationOf(key)+key+": "+err.Error()))
		}
	}
	l.RemoteStore = store
}

// s3Settings takes each setting from Kalda's key, else from the plug-in's, else from AWS's variables.
func (l *loader) s3Settings() *RemoteStore {
	plugin := func(name string) string { return l.pluginSetting("storage." + name) }
	store := &RemoteStore{
		Endpoint: cmp.Or(l.String(setting.KaldaRemoteStorageS3Endpoint), plugin("s3.endpoint.url"),
			os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")),
		Region: cmp.Or(l.String(setting.KaldaRemoteStorageS3Region), plugin("s3.region"), os.Getenv("AWS_REGION"),
			os.Getenv("AWS_DEFAULT_REGION")),
		StorageClass:    plugin("s3.storage.class"),
		SkipCertificate: strings.EqualFold(plugin("aws.certificate.check.enabled"), "false"),

		CredentialsSource:   l.String(setting.KaldaRemoteStorageS3CredentialsSource),
		CredentialsEndpoint: l.String(setting.KaldaRemoteStorageS3CredentialsEndpoint),
		CredentialsFile: cmp.Or(l.String(setting.KaldaRemoteStorageS3CredentialsFile),
			plugin("aws.credentials.file")),
		KeyID: cmp.Or(l.String(setting.KaldaRemoteStorageS3AccessKeyID), plugin("aws.access.key.id")),
		SecretKey: cmp.Or(l.String(setting.KaldaRemoteStorageS3SecretAccessKey),
			plugin("aws.secret.access.key")),
		SessionToken: plugin("aws.session.token"),
	}
	if style := plugin("s3.path.style.access.enabled"); style != "" {
		store.PathStyle = new(isTrue(style))
	}
	return store
}

// ParseURL sets the bucket and prefix, or the folder. Its error never quotes the URL, which may hold a
// password.
func (store *RemoteStore) ParseURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.User != nil || strings.ContainsAny(text, "?#"):
	case u.Scheme == "s3" && u.Host != "" && !strings.Contains(u.Host, ":"):
		store.Bucket, store.Prefix = u.Host, strings.Trim(u.Path, "/")
		if store.Prefix != "" {
			store.Prefix += "/"
		}
		return nil
	case u.Scheme == "file" && u.Host == "" && len(u.Path) > 1:
		store.Folder = u.Path
		if filepath.VolumeName(u.Path[1:]) != "" {
			store.Folder = u.Path[1:]
		}
		return nil
	}
	return errors.New("the URL must be s3://BUCKET/PREFIX or file:///PATH; a server's address belongs in kalda.remote.storage.s3.endpoint")
}

// credentialsProviders maps the provider classes of AWS's Java SDK to credential sources. Of the SDK's
// default chain, only the environment is used.
var credentialsProviders = map[string]string{
	"DefaultCredentialsProvider":              "environment",
	"EnvironmentVariableCredentialsProvider":  "environment",
	"AnonymousCredentialsProvider":            "anonymous",
	"WebIdentityTokenFileCredentialsProvider": "web-identity",
	"ContainerCredentialsProvider":            "container",
	"InstanceProfileCredentialsProvider":      "instance",
}

func (l *loader) readPluginStore(store *RemoteStore) error {
	prefix := l.String(setting.RemoteLogStorageManagerImplPrefix)
	unsupported := func(name string) error {
		return fmt.Errorf("Kalda does not support %s%s=%s", prefix, name, l.pluginSetting(name))
	}
	if isTrue(l.pluginSetting("encryption.enabled")) {
		return fmt.Errorf("%w: it cannot read encrypted objects", unsupported("encryption.enabled"))
	}
	if format := l.pluginSetting("segment.format"); format != "" && !strings.EqualFold(format, "kafka") {
		return unsupported("segment.format")
	}
	if isTrue(l.pluginSetting("compression.enabled")) {
		l.warn(prefix+"compression.enabled", "Kalda reads compressed remote segments, but does not compress the segments that it copies")
	}
	const provider = "storage.aws.credentials.provider.class"
	if class := l.pluginSetting(provider); class != "" && store.CredentialsSource == "" {
		name := strings.TrimPrefix(class, "software.amazon.awssdk.auth.credentials.")
		store.CredentialsSource = credentialsProviders[name]
		if store.CredentialsSource == "" {
			return fmt.Errorf("%w; set kalda.remote.storage.s3.credentials.source", unsupported(provider))
		}
	}
	store.Prefix = l.pluginSetting("key.prefix")
	if rate := l.pluginSetting("upload.rate.limit.bytes.per.second"); rate != "" {
		store.UploadRate, _ = strconv.ParseInt(rate, 10, 64)
		if store.UploadRate <= 0 {
			return unsupported("upload.rate.limit.bytes.per.second")
		}
	}
	l.readPluginSizes(store)
	location := "storage.root"
	switch l.pluginSetting("storage.backend.class") {
	case aivenFolder:
		store.Folder = l.pluginSetting(location)
	case aivenS3:
		location = "storage.s3.bucket.name"
		store.Bucket = l.pluginSetting(location)
	default:
		return fmt.Errorf("%w, only %s and %s", unsupported("storage.backend.class"), aivenS3, aivenFolder)
	}
	if l.pluginSetting(location) == "" {
		return fmt.Errorf("%s%s is missing", prefix, location)
	}
	return nil
}

// readPluginSizes takes over the plug-in's sizes of parts and of its cache in memory. Release 0.3.0 starts
// whatever their values are, so an invalid one is no error.
func (l *loader) readPluginSizes(store *RemoteStore) {
	const partSize, minPartBytes = "storage.s3.multipart.upload.part.size", 5 << 20
	text := l.pluginSetting(partSize)
	if n, err := strconv.ParseInt(text, 10, 32); err == nil && n >= minPartBytes {
		store.PartBytes = n
	} else if text != "" {
		key := l.String(setting.RemoteLogStorageManagerImplPrefix) + partSize
		l.warn(key, key+" has no effect: it must be from 5242880 to 2147483647")
	}
	inMemory := strings.HasSuffix(l.pluginSetting("fetch.chunk.cache.class"), "MemoryChunkCache")
	n, err := strconv.ParseInt(l.pluginSetting("fetch.chunk.cache.size"), 10, 64)
	if err == nil && inMemory && !l.IsSet(setting.KaldaRemoteCacheBytes) {
		store.CacheBytes = max(store.CacheBytes, n)
	}
}

// isTieringPluginKey reports whether tiered storage is on and a key configures one of its two plug-ins.
func (l *loader) isTieringPluginKey(name string) bool {
	return !l.zooKeeper && isTrue(l.values[setting.RemoteLogStorageSystemEnable.Name()]) &&
		(strings.HasPrefix(name, l.String(setting.RemoteLogStorageManagerImplPrefix)) ||
			strings.HasPrefix(name, l.String(setting.RemoteLogMetadataManagerImplPrefix)))
}
