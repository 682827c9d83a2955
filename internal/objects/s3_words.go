package objects

import (
	"encoding/xml"
	"slices"
	"strings"
)

// What a request says in S3's own words changes what it does: a PUT with an offset appends, a DELETE with a size deletes only that.
// S3 gets new words each year. So an operation names the parameters and headers that it understands, and all others refuse the
// request. Headers that are not S3's are HTTP's business, but for conditions.

// amz begins S3's own headers.
const amz = "x-amz-"

const (
	expectedOwner = "x-amz-expected-bucket-owner"
	sourceOwner   = "x-amz-source-expected-bucket-owner"
)

// always are headers that any request may have: they are about its signature, its sender, or what holds for all objects.
var always = []string{
	"x-amz-date", "x-amz-content-sha256", "x-amz-user-agent", "x-amz-cf-id", expectedOwner,
	"x-amz-acl", "x-amz-storage-class", "x-amz-request-payer", "x-amz-object-ownership", "x-amz-bucket-object-lock-enabled",
}

// What operations have in common. A word that ends in a dash begins others.
var (
	listWords     = []string{"prefix", "delimiter", "encoding-type", "x-amz-optional-object-attributes"}
	overrideTakes = []string{
		"response-cache-control", "response-content-disposition", "response-content-encoding",
		"response-content-language", "response-content-type", "response-expires",
	}
	readWords      = append([]string{metaPrefix, partParam, "x-amz-checksum-mode", "x-amz-te", "if-match", "if-none-match"}, overrideTakes...)
	conditionWords = []string{"if-match", "if-none-match"}
	bodyWords      = []string{
		"x-amz-checksum-crc32", "x-amz-checksum-crc32c", "x-amz-checksum-crc64nvme", "x-amz-checksum-sha1", "x-amz-checksum-sha256",
		checksumAlgorithm, "x-amz-trailer", "x-amz-decoded-content-length",
	}
	sourceWords = []string{
		copySource, copySource + "-if-match", copySource + "-if-none-match",
		copySource + "-if-modified-since", copySource + "-if-unmodified-since", sourceOwner,
	}
)

// only are headers that may say what is true here anyway, and nothing else.
var onlySays = []struct {
	name   string
	values []string
	code   Code
	why    string
}{
	{"x-amz-storage-class", []string{standard}, InvalidStorageClass, "the only storage class is " + standard},
	{"x-amz-acl", []string{"private", "bucket-owner-full-control"}, NoACLs, "there are no ACLs: an access key's scope says what it may do; leave x-amz-acl out"},
	{"x-amz-object-ownership", []string{"BucketOwnerEnforced"}, NotImplemented, "there are no ACLs, and so every object is the bucket owner's"},
	{"x-amz-bucket-object-lock-enabled", []string{"false"}, NotImplemented, "objects cannot be locked"},
	{"x-amz-request-payer", []string{"requester"}, InvalidArgument, "x-amz-request-payer is requester, or left out"},
	{expectedOwner, []string{ours.ID}, AccessDenied, "the bucket's owner is " + ours.ID + ", and not the one expected"},
	{sourceOwner, []string{ours.ID}, AccessDenied, "the bucket's owner is " + ours.ID + ", and not the one expected"},
}

// signatureParams are those of a presigned URL that are about its signature.
var signatureParams = []string{
	"X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Expires", "X-Amz-SignedHeaders", "X-Amz-Signature", "X-Amz-Content-Sha256",
}

// hoisted puts back into the headers what an SDK has moved from there into the query of the URL that it presigned.
func (c *call) hoisted() error {
	if !c.claim.Presigned {
		return nil
	}
	h := &c.http.Request.Header
	var rest []field
	for _, f := range c.claim.query {
		name := strings.ToLower(f.name)
		if !strings.HasPrefix(name, amz) || slices.Contains(signatureParams, f.name) {
			rest = append(rest, f)
			continue
		}
		if _, once := c.claim.Param(f.name); !once || c.header(name) != "" && c.header(name) != f.value {
			return fail(InvalidArgument, "%.100q is given twice", name)
		}
		// Who presigns an upload has no body yet. Some SDKs (that of JavaScript) then sign the checksum of an empty one, or
		// only how they would compute it; S3 passes over both.
		if name == checksumAlgorithm || f.value != "" && f.value == emptySum(name) {
			continue
		}
		h.Set(name, f.value)
	}
	c.claim.query = rest
	return nil
}

// understood refuses what would change the meaning of the request and is not understood.
func (c *call) understood(op operation) error {
	for _, f := range c.claim.query {
		known := slices.Contains(strings.Fields(op.when), f.name) || slices.Contains(op.takes, f.name) && !strings.HasPrefix(f.name, amz)
		switch {
		case slices.Contains(signatureParams, f.name), f.name == "x-id", f.name == "versionId" && f.value == "null":
		case !known:
			return fail(NotImplemented, "the parameter %.100q is not supported here", f.name)
		case f.name != FenceParam:
			if _, once := c.claim.Param(f.name); !once {
				return fail(InvalidArgument, "the parameter %q is given twice", f.name)
			}
		}
	}
	h := &c.http.Request.Header
	for name, value := range h.All() {
		name := strings.ToLower(string(name))
		ours := strings.HasPrefix(name, amz) || slices.Contains(conditionWords, name) || name == "content-range" && !op.read()
		if !ours || len(value) == 0 || slices.Contains(always, name) || op.knows(name) {
			continue
		}
		return fail(NotImplemented, "the header %.100s is not supported here", name)
	}
	for _, only := range onlySays {
		if value := c.header(only.name); value != "" && !slices.Contains(only.values, value) {
			return fail(only.code, "%s", only.why)
		}
	}
	return nil
}

// knows says whether the operation understands a header.
func (op operation) knows(name string) bool {
	return slices.ContainsFunc(append(strings.Fields(op.when), op.takes...), func(word string) bool {
		return word == name || strings.HasSuffix(word, "-") && strings.HasPrefix(name, word)
	})
}

// asks says whether the request has a parameter or, of S3's own, a header.
func (c *call) asks(name string) bool {
	if strings.HasPrefix(name, amz) {
		return c.header(name) != ""
	}
	return slices.ContainsFunc(c.claim.query, func(f field) bool { return f.name == name })
}

// strange is an element of a client's document that nobody has asked for.
type strange []struct{ XMLName xml.Name }

func (s strange) refuse() error {
	if len(s) == 0 {
		return nil
	}
	return fail(NotImplemented, "the element %.100q is not supported here", s[0].XMLName.Local)
}
