package show

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/akfldk1028/stoker/client"
)

// AccessKeys lists access keys to the object store.
func AccessKeys(w io.Writer, keys []client.AccessKey, at client.ObjectStore, now time.Time) {
	if len(keys) == 0 {
		fmt.Fprintln(w, "No access keys. `stoker key create --name NAME --read` makes one.")
		return
	}
	t := Table(w, "name", "access key", "may", Spare("prefix"), Spare("made"), Spare("by"), "expires")
	for _, k := range keys {
		t.Row(k.Name, k.AccessKey, k.Access, cmp.Or(k.Prefix, "(all)"), k.CreatedAt.UTC().Format(time.DateOnly), k.CreatedBy, either(k.Expired, "expired", expires(k.ExpiresAt, now)))
	}
	t.Render()
	fmt.Fprintf(w, "For bucket %s at %s, region %s, path style.\n", at.Bucket, at.Endpoint, at.Region)
}

// AccessKeySettings are ready to be pasted where S3 clients look for them.
func AccessKeySettings(w io.Writer, k client.AccessKey, secret string, at client.ObjectStore) {
	fmt.Fprintf(w, `access key  %[1]s
secret key  %[2]s
endpoint    %[3]s
region      %[4]s
bucket      %[5]s      (path style: %[3]s/%[5]s/KEY)

# ~/.aws/credentials
[stoker]
aws_access_key_id = %[1]s
aws_secret_access_key = %[2]s

# ~/.aws/config
[profile stoker]
region = %[4]s
endpoint_url = %[3]s
s3 =
    addressing_style = path

# rclone.conf
[stoker]
type = s3
provider = Other
access_key_id = %[1]s
secret_access_key = %[2]s
endpoint = %[3]s
region = %[4]s
force_path_style = true
`, k.AccessKey, secret, at.Endpoint, at.Region, at.Bucket)
	if strings.HasPrefix(at.Endpoint, "http://") {
		// Without TLS anybody on the way could exchange a body that is not signed.
		fmt.Fprintln(w, "use_unsigned_payload = false")
	}
}

// AccessTokens lists tokens.
func AccessTokens(w io.Writer, tokens []client.AccessToken, now time.Time) {
	t := Table(w, "name", "for", "scope", Spare("made"), Spare("by"), "expires", "last used")
	for _, k := range tokens {
		by := cmp.Or(k.CreatedBy, "the cluster's beginning")
		t.Row(k.Name, k.Kind, k.Scope, k.CreatedAt.UTC().Format(time.DateOnly), by, either(k.Expired, "expired", expires(k.ExpiresAt, now)), Ago(k.LastUsed, now))
	}
	t.Render()
	fmt.Fprintln(w, "\"Last used\" is to the minute, and since the nodes that answer were started.")
}
