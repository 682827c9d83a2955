package config

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/akfldk1028/stoker/internal/textfile"
)

// Config is stoker.toml. `stoker init` writes one per node. A key that the file leaves empty gets its default; help and metavar are
// those of its flag.
type Config struct {
	ID      string `toml:"id" help:"This node's id."`
	HTTP    string `toml:"http" default:"0.0.0.0:8080" metavar:"HOST:PORT" help:"Listen address of the public port."`
	Cluster string `toml:"cluster" default:"0.0.0.0:9080" metavar:"HOST:PORT" help:"Listen address of the cluster port."`

	// PublicURL is signed into presigned URLs, as in https://photos.example.org; empty: the host that the request came for.
	PublicURL string `toml:"public_url" metavar:"URL" help:"What presigned URLs begin with."`
	Data      string `toml:"data" default:"data" metavar:"DIR" help:"Data folder."`

	CA      string `toml:"ca" default:"ca.crt" metavar:"FILE" help:"The cluster's CA certificate."`
	Cert    string `toml:"cert" default:"node.crt" metavar:"FILE" help:"This node's certificate."`
	Key     string `toml:"key" default:"node.key" metavar:"FILE" help:"Its private key."`
	SealKey string `toml:"seal_key" default:"seal.key" metavar:"FILE" help:"The cluster's seal keys in hex, newest first; the same on all nodes."`

	// Joined says that this node came into a running cluster, by `stoker serve --join`: it never begins one.
	Joined bool `toml:"joined" metavar:"true|false" help:"It came into a running cluster and begins none."`

	// These go into the first command of a new cluster and are not looked at again.
	AdminTokenHash  string `toml:"admin_token_hash" metavar:"sha256:…" help:"Used once, when the cluster begins."`
	WorkerTokenHash string `toml:"worker_token_hash" metavar:"sha256:…" help:"Used once, when the cluster begins."`
	CAKeySealed     string `toml:"ca_key_sealed" metavar:"HEX" help:"Used once, when the cluster begins."` // see package setup

	// TLS on the public port: a certificate (with its chain) and key out of files, which are read again when they change, or
	// certificates for domains issued by an ACME directory. None: plain HTTP.
	TLSCert          string   `toml:"tls_cert" metavar:"FILE" help:"Certificate of the public port, with its chain."`
	TLSKey           string   `toml:"tls_key" metavar:"FILE" help:"Its private key."`
	TLSACMEDomains   []string `toml:"tls_acme_domains" metavar:"NAME,…" help:"Have certificates for these names issued by ACME."`
	TLSACMEEmail     string   `toml:"tls_acme_email" metavar:"ADDRESS" help:"Where the ACME directory writes to."`
	TLSACMEDirectory string   `toml:"tls_acme_directory" metavar:"URL" help:"The ACME directory (Let's Encrypt)."`

	CORSOrigins []string `toml:"cors_origins" metavar:"ORIGIN,…" help:"Origins of browser apps, or *."`
	MaxUploadMB int      `toml:"max_upload_mb" default:"25" metavar:"N" help:"Largest picture, in MiB."`
	MinFreeMB   int      `toml:"min_free_mb" default:"256" metavar:"N" help:"Room that the data folder's disk should have, in MiB."`
	BlobsMaxGB  int      `toml:"blobs_max_gb" metavar:"N" help:"What pictures may take on this node's disk, in GiB; 0: what it has."`
	ScrubDays   int      `toml:"scrub_days" default:"7" metavar:"N" help:"Within how many days every picture's file is read again."`
	LogStore    string   `toml:"log_store" default:"boltdb" metavar:"wal|boltdb" help:"Where Raft's log is; it is moved when this changes."` // the default is that of files without the key
	LogFormat   string   `toml:"log_format" default:"text" metavar:"text|json" help:"Form of the log."`
	LogLevel    string   `toml:"log_level" default:"info" metavar:"debug|info|warn|error" help:"What the log leaves out."`
	MetricsOpen bool     `toml:"metrics_open" metavar:"true|false" help:"Whether /metrics takes no token."`

	// What one address, or one user, may ask of this node; 0: the default, below 0: no limit. This machine's own loopback is not
	// limited. See handlers.Limits.
	SignUpsPerMinute      int      `toml:"signups_per_minute" metavar:"N" help:"Sign-ins an address may do (60); -1: any number."`
	RequestsPerSecond     int      `toml:"requests_per_second" metavar:"N" help:"Calls of the app by an address (100); -1: any number."`
	UserRequestsPerSecond int      `toml:"user_requests_per_second" metavar:"N" help:"Calls of the app by a user (50); -1: any number."`
	WrongTokensPerMinute  int      `toml:"wrong_tokens_per_minute" metavar:"N" help:"Wrong tokens an address may show (60); -1: any number."`
	TrustedProxies        []string `toml:"trusted_proxies" metavar:"NETWORK,…" help:"Proxies whose X-Forwarded-For counts."`

	// OTLPEndpoint is where traces are sent, as in http://collector:4318; empty: OTEL_EXPORTER_OTLP_ENDPOINT, or no traces.
	OTLPEndpoint string `toml:"otlp_endpoint" metavar:"URL" help:"Where traces are sent (OTLP over HTTP)."`

	// Scheduled backups: by the leader, so the same on every node. An empty schedule makes none.
	BackupSchedule   string `toml:"backup_schedule" metavar:"TEXT" help:"When to make backups: every 6h, or cron's five fields in UTC."`
	BackupTo         string `toml:"backup_to" metavar:"DIR|s3://…" help:"Where to keep them."`
	BackupBlobs      string `toml:"backup_blobs" metavar:"include|reference" help:"With or without the pictures (include)."`
	BackupKeep       int    `toml:"backup_keep" metavar:"N" help:"How many stay; 0: all."`
	BackupKeepDays   int    `toml:"backup_keep_days" metavar:"N" help:"How old one may become; 0: any age."`
	BackupS3Endpoint string `toml:"backup_s3_endpoint" metavar:"URL" help:"Endpoint of the bucket (Amazon's)."`
	BackupS3Region   string `toml:"backup_s3_region" metavar:"NAME" help:"Its region (us-east-1)."`

	// Objects are kept in an S3 outside, if it names one.
	Objects Objects `toml:"objects"`

	// Members are all nodes, this one included. The same list on every node.
	Members []Member `toml:"members" metavar:"ID=CLUSTER=HTTP,…" help:"All nodes."`
}

// Scheme is what the public port speaks: http or https.
func (c Config) Scheme() string {
	if c.TLSCert != "" || len(c.TLSACMEDomains) > 0 {
		return "https"
	}
	return "http"
}

// Member is one node as the others and the clients reach it.
type Member struct {
	ID      string `toml:"id"`
	Cluster string `toml:"cluster"` // host:port of its cluster port
	HTTP    string `toml:"http"`    // host:port of its public port
}

// Key is one key of Config.
type Key struct {
	Name string            // in the file
	Flag string            // on the command line
	Tag  reflect.StructTag // its help, metavar and default
	env  string            // in the environment
	at   []int             // in Config
}

// Keys are all keys of Config. They come from its tags: a new key is settable everywhere by being declared.
var Keys = keysOf(reflect.TypeFor[Config](), "", nil)

// keysOf lists a struct's keys. Those of a table are called by its name too: [objects] region is objects_region.
func keysOf(t reflect.Type, table string, at []int) (all []Key) {
	for _, f := range reflect.VisibleFields(t) {
		name, place := table+f.Tag.Get("toml"), slices.Concat(at, f.Index)
		if f.Type.Kind() == reflect.Struct {
			all = append(all, keysOf(f.Type, name+"_", place)...)
			continue
		}
		all = append(all, Key{name, strings.ReplaceAll(name, "_", "-"), f.Tag, "STOKER_" + strings.ToUpper(name), place})
	}
	return all
}

// set writes text, as environment and flags give it, into the field of c.
func (k Key) set(c *Config, text string) (err error) {
	switch to := reflect.ValueOf(c).Elem().FieldByIndex(k.at).Addr().Interface().(type) {
	case *string:
		*to = text
	case *int:
		if *to, err = strconv.Atoi(strings.TrimSpace(text)); err != nil {
			return fmt.Errorf("%q is not a whole number", text)
		}
	case *bool:
		if *to, err = strconv.ParseBool(strings.TrimSpace(text)); err != nil {
			return fmt.Errorf("%q is neither true nor false", text)
		}
	case *[]string:
		*to = split(text)
	case *[]Member:
		*to, err = parseMembers(text)
	default:
		return fmt.Errorf("a %T is settable in the file only", to)
	}
	return err
}

// parseMembers reads "n1=10.0.0.1:9080=10.0.0.1:8080,n2=…".
func parseMembers(text string) (members []Member, err error) {
	for _, entry := range split(text) {
		part := strings.Split(entry, "=")
		if len(part) != 3 {
			return nil, fmt.Errorf("member %q: write id=cluster-host:port=http-host:port, members separated by commas", entry)
		}
		members = append(members, Member{ID: part[0], Cluster: part[1], HTTP: part[2]})
	}
	return members, nil
}

func split(text string) (parts []string) {
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	return parts
}

// Objects names an S3 outside that takes the place of the built-in object store; the zero value is the built-in one.
type Objects struct {
	Endpoint  string `toml:"endpoint" metavar:"URL" help:"An S3 outside that keeps the pictures; apps and workers reach it too."`
	Bucket    string `toml:"bucket" metavar:"NAME" help:"The bucket there."`
	Region    string `toml:"region" metavar:"NAME" help:"Its region (auto)."`
	AccessKey string `toml:"access_key" metavar:"KEY" help:"An access key that may read, write and list it."`

	// Secret says where its secret key is: env:NAME, file:/path, or the name of one that `stoker secret put` keeps; empty:
	// objects.secret.
	Secret string `toml:"secret" metavar:"env:NAME|file:PATH|SECRET" help:"Where the secret key is."`
}

// Outside says whether an S3 outside is configured.
func (o Objects) Outside() bool { return o != Objects{} }

// SecretName is the cluster's secret that holds the secret key; "" when it is not one of the cluster's.
func (o Objects) SecretName() string {
	if strings.Contains(o.Secret, ":") {
		return ""
	}
	return cmp.Or(o.Secret, "objects.secret")
}

// LocalSecret reads the secret key where it is this machine's own.
func (o Objects) LocalSecret() (string, error) {
	where, name, _ := strings.Cut(o.Secret, ":")
	value := ""
	switch where {
	case "env":
		value = os.Getenv(name)
	case "file":
		raw, err := os.ReadFile(name)
		if err != nil {
			return "", fmt.Errorf("objects.secret: %w", err)
		}
		if value, err = textfile.Secret(raw); err != nil {
			return "", fmt.Errorf("objects.secret: %s: %w", name, err)
		}
		value = strings.TrimSpace(value)
	}
	if value == "" {
		return "", fmt.Errorf("objects.secret: %s is empty", o.Secret)
	}
	return value, nil
}

// validate says everything that is wrong at once.
func (o Objects) validate(wrong *faults) {
	u := ParseURL(o.Endpoint)
	wrong.unless(bare(u) && u.User == nil, "objects.endpoint: %q: write scheme and host only, as in https://ACCOUNT.r2.cloudflarestorage.com", o.Endpoint)
	wrong.unless(o.Bucket != "" && !strings.ContainsAny(o.Bucket, "/ "), "objects.bucket: %q: name a bucket that is there already", o.Bucket)
	wrong.unless(o.AccessKey != "", "objects.access_key: is missing; its secret is not written here: objects.secret says where it is")
	where, name, local := strings.Cut(o.Secret, ":")
	wrong.unless(!local || (where == "env" || where == "file") && name != "",
		"objects.secret: write where the secret is, not the secret: env:NAME, file:/path, or a name that `stoker secret put` was given")
}
