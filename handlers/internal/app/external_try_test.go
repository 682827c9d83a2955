package app_test

import (
	"testing"

	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/apitest"
)

// The dashboard uploads through the node, so the bucket needs no CORS rules.
func TestOutside_TestJobIsUploadedThroughTheNode(t *testing.T) {
	h, b := newOutsideHouse(t)
	token := h.Expect(200, h.AdminRequest("POST", "/admin/test-users", m{"plan": "free", "credits": 1})).Data["token"].(string)
	execution := m{"concepts": m{"Wall": m{"action": "remove"}}}
	body := m{"preset": "interior", "item_count": 1, "auto_execute": execution}
	job := h.Expect(201, apitest.Request{Method: "POST", Path: "/jobs", Token: token, Body: body}).Data["job_id"].(string)
	upload := h.AdminRequest("PUT", "/admin/jobs/"+job+"/inputs/0", apitest.TinyPNG)

	b.with(func() { b.down = true })
	h.ExpectError(fsm.Unavailable, upload)
	b.with(func() { b.down = false })
	h.Expect(200, upload)

	var stored string
	b.with(func() { stored = string(b.objects["inputs/u_test_free/"+job+"/0.jpg"]) })
	confirmed := h.Expect(200, apitest.Request{Method: "POST", Path: "/jobs/" + job + "/confirm-upload", Token: token})
	if stored != apitest.TinyPNG || confirmed.Data["status"] != "queued" {
		t.Errorf("the bucket has %q, and the job is %v", stored, confirmed.Data["status"])
	}
}
