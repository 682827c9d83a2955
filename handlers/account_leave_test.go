package handlers

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

// exported asks until the file is there.
func (h *house) exported(a ask) *zip.Reader {
	h.t.Helper()
	got := h.do(a)
	for tries := 0; got.status == 202 && tries < 10; tries++ {
		got = h.do(a)
	}
	file, err := zip.NewReader(bytes.NewReader(got.text), int64(len(got.text)))
	if err != nil {
		h.t.Fatalf("%d %.200s: %v", got.status, got.text, err)
	}
	return file
}

func TestExport_HasTheAccountAndNobodyElse(t *testing.T) {
	h := newHouse(t)
	p, alias, stranger := h.signUp("free"), h.signUp("free"), h.signUp("free")
	mine, merged := p.uploaded(2), alias.uploaded(1)
	stranger.uploaded(1)
	h.good(200, h.operate("POST", "/admin/users/"+alias.id+"/merge", m{"into": p.id}))
	for _, a := range []ask{alias.ask("GET", "/me/export", nil), h.operate("GET", "/admin/users/"+p.id+"/export", nil)} {
		file := h.exported(a)
		for name, has := range map[string]string{
			"account.json": `"credits": 17`, "ledger.json": "merged-out", "rules.json": "[]", "payments.json": "[]",
			"jobs/" + mine + ".json": "uploaded", "pictures/inputs/" + alias.id + "/" + merged + "/0.jpg": "",
		} {
			if text, err := fs.ReadFile(file, name); len(text) == 0 || !strings.Contains(string(text), has) {
				t.Errorf("%s lacks %q: %.300s, %v", name, has, text, err)
			}
		}
		if len(file.File) != 4+2+3 {
			t.Errorf("%d files for two jobs and three pictures", len(file.File))
		}
		a.method = "POST"
		link := h.good(200, a)
		if status, body := h.raw("GET", link.Data["url"].(string), ""); status != 200 || len(body) != number(link.Data["bytes"]) {
			t.Errorf("its URL: %d, %d bytes; %s", status, len(body), link.text)
		}
	}
}

func TestDeleteMe(t *testing.T) {
	h := newHouse(t)
	signIn := ask{method: "POST", path: "/auth/anon", body: m{"device_hash": "her phone"}}
	in := h.good(200, signIn)
	p := &person{h, in.Data["user_id"].(string), in.Data["token"].(string)}
	job := p.queued(2)
	if d := h.good(200, p.ask("DELETE", "/me", nil)); d.Data["state"] != "waiting" {
		t.Errorf("%s", d.text)
	}
	h.bad(fsm.AccountDeleted, p.ask("GET", "/me", nil))
	h.bad(fsm.AccountDeleted, p.ask("POST", "/auth/refresh", nil))
	if in := h.good(200, signIn); in.Data["restored"] != true || p.status(job) != "queued" {
		t.Errorf("signing in again: %s", in.text)
	}
	h.erased(p)
	h.bad(fsm.AuthInvalidToken, p.ask("GET", "/me", nil))
	h.bad(fsm.JobNotFound, h.operate("GET", "/admin/jobs/"+job, nil))
	if in := h.good(200, signIn); in.Data["is_new"] != true {
		t.Errorf("the device afterwards: %s", in.text)
	}
}

// erased deletes a user at once, and returns when nothing is left.
func (h *house) erased(p *person) {
	h.t.Helper()
	changed := make(chan struct{}, 100)
	h.node.Subscribe(func(c fsm.Changes) {
		if c.Accounts {
			changed <- struct{}{}
		}
	})
	for h.good(200, h.operate("POST", "/admin/users/"+p.id+"/delete", m{"now": true})).Data["state"] != "done" {
		<-changed
	}
}

// TestLeaving_WithPicturesOutside: pictures in another store are exported and erased, also one that an imported job names.
func TestLeaving_WithPicturesOutside(t *testing.T) {
	h, b := newOutsideHouse(t)
	then := time.Unix(1e9, 0)
	h.good(200, h.operate("POST", "/admin/import", m{
		"users": []client.OldUser{{ID: "old", Plan: "free", CreatedAt: then}},
		"jobs": []client.OldJob{{
			ID: "j1", User: "old", Status: "done", Preset: "interior", CreatedAt: then, FinishedAt: then, Items: []client.OldItem{{Status: "done", Input: "2019/a.jpg"}},
		}},
	}))
	keys := []string{"inputs/older/j2/0.jpg", "outputs/old/j1/0_result.png", "2019/a.jpg"}
	for _, key := range keys {
		b.with(func() { b.objects[key] = []byte(key) })
	}
	file := h.exported(h.operate("GET", "/admin/users/old/export", nil))
	for i, key := range keys {
		if got, _ := fs.ReadFile(file, "pictures/"+key); (string(got) == key) != (i > 0) {
			t.Errorf("%s in the export: %q", key, got)
		}
	}
	if h.erased(&person{id: "old"}); !slices.Equal(b.keys(), keys[:1]) {
		t.Errorf("left are %v", b.keys())
	}
}
