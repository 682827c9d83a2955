package objects

import (
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/node"
)

// maxKeys is the most lines of one page, as in S3.
const maxKeys = 1000

// listed is an object in a page.
type listed struct {
	Key          string
	LastModified string
	ETag         string
	Size         int64
	StorageClass string
	Owner        *owner
}

// commonPrefix stands for all keys that begin with it.
type commonPrefix struct{ Prefix string }

// page is a page of either version of ListObjects.
type page struct {
	Name           string
	Prefix         string
	Delimiter      string `xml:",omitempty"`
	MaxKeys        int
	EncodingType   string `xml:",omitempty"`
	IsTruncated    bool
	Contents       []listed
	CommonPrefixes []commonPrefix

	Marker     *string // version 1
	NextMarker string  `xml:",omitempty"`

	KeyCount              *int   // version 2
	StartAfter            string `xml:",omitempty"`
	ContinuationToken     string `xml:",omitempty"`
	NextContinuationToken string `xml:",omitempty"`
}

// list answers both versions of ListObjects. In the first, which older clients speak, the key is its own continuation token.
func (c *call) list() error {
	v2 := c.asks("list-type")
	if v2 && c.param("list-type") != "2" {
		return fail(InvalidArgument, "list-type is 2, or left out")
	}
	q, err := c.query("max-keys", "marker")
	if err != nil {
		return err
	}
	start, token := c.param("start-after"), c.param("continuation-token")
	if token != "" {
		q.After, q.Skip, err = readToken(token)
	} else if v2 {
		q.After, q.Skip = start, false
	}
	if err := cmp.Or(err, c.may(toRead, q.Prefix)); err != nil {
		return err
	}
	v, encode, err := c.listing()
	if err != nil {
		return err
	}
	defer v.Close()
	found := v.ListObjects(q)
	p := page{
		Name: c.bucket, Prefix: encode(q.Prefix), Delimiter: encode(q.Delimiter), MaxKeys: q.Max, EncodingType: c.param("encoding-type"),
		IsTruncated: found.More, CommonPrefixes: commonPrefixes(found.Prefixes, encode), StartAfter: encode(start), ContinuationToken: token,
	}
	owner := &ours
	if v2 && c.param("fetch-owner") != "true" {
		owner = nil
	}
	for _, o := range found.Found {
		p.Contents = append(p.Contents, listed{encode(o.Key), timestamp(o.At), etag(o), o.Size, standard, owner})
	}
	if v2 {
		p.KeyCount = new(len(p.Contents) + len(p.CommonPrefixes))
	} else {
		p.Marker = new(encode(q.After))
	}
	if found.More && v2 {
		p.NextContinuationToken = writeToken(found.Last, found.Skip)
	} else if found.More {
		p.NextMarker = encode(found.Last)
	}
	return c.answer("ListBucketResult", p)
}

// query reads what all listings have in common; most and marker name its parameters.
func (c *call) query(most, marker string) (q fsm.ListQuery, err error) {
	q = fsm.ListQuery{Bucket: c.bucket, Prefix: c.param("prefix"), Delimiter: c.param("delimiter"), After: c.param(marker)}
	if len(q.Prefix) > maxKey || len(q.Delimiter) > maxKey {
		return q, fail(KeyTooLong, "a prefix has at most %d bytes", maxKey)
	}
	q.Skip = q.EndsWithPrefix(q.After)
	q.Max, err = c.count(most, maxKeys)
	q.Max = min(q.Max, maxKeys) // as in S3, more is no error
	return q, err
}

func commonPrefixes(prefixes []string, encode func(string) string) (list []commonPrefix) {
	for _, prefix := range prefixes {
		list = append(list, commonPrefix{encode(prefix)})
	}
	return list
}

// listing opens the view for a listing; encode is how keys are written in the answer. A key has no character that
// XML has not, so clients may choose.
func (c *call) listing() (v *fsm.View, encode func(string) string, err error) {
	switch c.param("encoding-type") {
	case "":
		encode = func(s string) string { return s }
	case "url":
		encode = func(s string) string { return escape(s, true) }
	default:
		return nil, nil, fail(InvalidArgument, "encoding-type is url, or left out")
	}
	v, err = c.store.read(c)
	return v, encode, err
}

// A continuation token says where a page ended, and whether that is a key or a
// common prefix. Its form is nobody's business but ours.
const tokenKey, tokenPrefix = "k", "p"

func writeToken(last string, skip bool) string {
	kind := tokenKey
	if skip {
		kind = tokenPrefix
	}
	return base64.RawURLEncoding.EncodeToString([]byte(kind + last))
}

func readToken(token string) (after string, skip bool, err error) {
	raw, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(raw) < 2 || len(raw) > 1+2*maxKey || !only(string(raw[:1]), tokenKey+tokenPrefix) {
		return "", false, fail(InvalidArgument, "the continuation token is none that was given out")
	}
	return string(raw[1:]), string(raw[:1]) == tokenPrefix, nil
}

// maxDocument bounds an XML document that a client sends: a thousand keys of full
// length, each character escaped, are below it.
const maxDocument = 8 << 20

// deleteMany forgets up to a thousand objects in one entry. What a key may not, or
// cannot, be is that key's answer and nobody else's.
func (c *call) deleteMany() error {
	var asked struct {
		XMLName xml.Name `xml:"Delete"`
		Quiet   bool
		Objects []struct {
			Key       string
			VersionID string `xml:"VersionId"`
			ETag      string
			Time      string `xml:"LastModifiedTime"`
			Size      string
			Strange   strange `xml:",any"`
		} `xml:"Object"`
		Strange strange `xml:",any"`
	}
	if err := c.document(maxDocument, &asked); err != nil {
		return err
	}
	if n := len(asked.Objects); n == 0 || n > fsm.MaxDelete {
		return fail(MalformedXML, "between 1 and %d objects are deleted at once, not %d", fsm.MaxDelete, n)
	}
	for _, o := range asked.Objects {
		asked.Strange = append(asked.Strange, o.Strange...)
	}
	if err := asked.Strange.refuse(); err != nil {
		return err
	}
	type deleted struct{ Key string }
	type failed struct {
		Key string
		*Error
	}
	answer := struct {
		Deleted []deleted
		Error   []failed
	}{}
	var targets []fsm.Target
	demanding := false
	for _, o := range asked.Objects {
		err := errors.Join(CheckKey(o.Key), c.may(toWrite, o.Key))
		if o.VersionID != "" && o.VersionID != "null" {
			err = fail(NotImplemented, "there are no versions of objects")
		}
		target, demands, wrong := targetOf(o.Key, o.ETag, o.Time, o.Size)
		if refused, ok := errors.AsType[*Error](cmp.Or(err, wrong)); ok {
			answer.Error = append(answer.Error, failed{o.Key, refused})
			continue
		}
		targets, demanding = append(targets, target), demanding || demands
	}
	kept, err := c.deleteAll(targets, demanding)
	if err != nil {
		return err
	}
	for i, t := range targets {
		if refused := kept[i]; refused != nil {
			answer.Error = append(answer.Error, failed{t.Key, refused})
		} else if !asked.Quiet {
			answer.Deleted = append(answer.Deleted, deleted{t.Key})
		}
	}
	return c.answer("DeleteResult", answer)
}

// deleteAll forgets objects, and says which stay since they are not what was said of them.
func (c *call) deleteAll(targets []fsm.Target, demanding bool) (map[int]*Error, error) {
	if len(targets) == 0 {
		return nil, nil
	}
	if !demanding {
		cmd := fsm.DeleteObjects{Bucket: c.bucket}
		for _, t := range targets {
			cmd.Keys = append(cmd.Keys, t.Key)
		}
		_, err := node.Apply(c, c.store.node, cmd, c.from()...)
		return nil, err
	}
	done, err := node.Apply(c, c.store.node, fsm.DeleteMatching{Bucket: c.bucket, Objects: targets}, c.from()...)
	if err != nil {
		return nil, err
	}
	kept := map[int]*Error{}
	for _, k := range done.Answer.Kept {
		if kept[k.Target] = fail(PreconditionFailed, "the object is not the one that was to be deleted"); k.Missing {
			kept[k.Target] = fail(NoSuchKey, "there is no such object")
		}
	}
	return kept, nil
}

const (
	ifMatchTime = "x-amz-if-match-last-modified-time"
	ifMatchSize = "x-amz-if-match-size"
)

// targetOf reads what an object must be to be deleted, and whether anything was said of it.
func targetOf(key, etag, at, size string) (t fsm.Target, demands bool, err error) {
	t.Key = key
	if etag != "" {
		if t.If, err = conditionOn(etag); err != nil {
			return t, true, err
		}
	}
	if at != "" {
		seconds, ok := httpDate(at)
		if iso, err := time.Parse(time.RFC3339, at); err == nil {
			seconds, ok = iso.Unix(), true
		}
		if !ok {
			return t, true, fail(InvalidArgument, "%.50q is no time as in Last-Modified", at)
		}
		t.At = &seconds
	}
	if size != "" {
		n, err := strconv.ParseInt(size, 10, 64)
		if err != nil || n < 0 {
			return t, true, fail(InvalidArgument, "%.50q is no size in bytes", size)
		}
		t.Size = &n
	}
	return t, etag+at+size != "", nil
}

func (c *call) delete() error {
	target, demanding, err := targetOf(c.key, c.header(fasthttp.HeaderIfMatch), c.header(ifMatchTime), c.header(ifMatchSize))
	if err != nil {
		return err
	}
	if demanding {
		kept, err := c.deleteAll([]fsm.Target{target}, true)
		if err != nil {
			return err
		}
		if refused := kept[0]; refused != nil {
			return refused
		}
	} else if err := c.store.Delete(c, c.bucket, c.key, c.from()...); err != nil {
		return err
	}
	c.http.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}
