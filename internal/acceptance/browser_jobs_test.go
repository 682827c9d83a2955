//go:build browser

package acceptance

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/appfile"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

const hostileJobText = `<img src=x onerror="window.injected=1">`

const inpaintPreset = `
[presets.inpaint]
name = "Inpaint"
price = 1
inputs = [{ name = "image" }, { name = "mask" }, { name = "style", per = "job", min = 1, max = 2 }]
outputs = [{ name = "image" }, { name = "depth" }]
params.prompt = { type = "string" }
params.seed = { type = "integer" }
`

// TestBrowser_Jobs narrows the list down to a failed job, and inspects a job that has parameters,
// named files and JSON results.
func TestBrowser_Jobs(t *testing.T) {
	c := newCluster(t, 1, binary)
	c.begin(t)
	u := c.user(t)
	c.plan(t, u, "pro")
	importPastJobs(t, c)
	inpainted := runInpaintJob(t, c, u)
	waiting := u.drawn(t, "interior", 1)

	b := newBrowser(t, "http://"+c.Nodes[0].HTTP)
	b.resize(1440, 1000)
	b.logsIn("jobs", c.operator.AdminToken)
	const counts, rows = ".status-counts strong", ".job-table tbody .what a"

	b.expectsTexts(counts, "5", "0", "1", "0", "0", "2", "2", "0")
	b.expectsTexts(rows, waiting, inpainted, "j_hours", "j_days", "j_months")
	b.expectsTexts(".job-table tr:nth-child(n+3) td.numeric", "1 min 30 s", "1 min 30 s", "1 min 30 s")
	b.expectsThumbnails(1, 128)
	b.isAccessible("the jobs")
	b.picture("jobs-list")

	b.clickOn(".status-counts button:has(.failed)")
	b.expectsTexts(rows, "j_hours", "j_months")
	b.sees(hostileJobText)
	b.setsField("select:has([value='7d'])", "7d")
	b.expectsTexts(rows, "j_hours")
	b.expectsTexts(counts, "4", "0", "1", "0", "0", "2", "1", "0")
	b.setsField("select:has([value='7d'])", "custom")
	const localTime = "2006-01-02T15:04"
	b.setsField("input[name=since]", time.Now().AddDate(0, 0, -100).Format(localTime))
	b.setsField("input[name=until]", time.Now().AddDate(0, 0, -2).Format(localTime))
	b.expectsTexts(rows, "j_months")
	b.do("reload", chromedp.Reload())
	b.expectsTexts(counts, "2", "0", "0", "0", "0", "1", "1", "0")
	b.expectsTexts(rows, "j_months")
	b.isAccessible("a custom period")
	b.picture("jobs-period")

	b.visits("jobs/" + waiting)
	b.expectsTexts(".timeline .phase", "Upload", "Wait for the app")
	b.sees("so far")
	b.sees("No file yet")
	b.sees("1 item of preset interior, 1 credit")
	b.do("capture the clipboard", chromedp.Evaluate[chromedp.Void](`navigator.clipboard.writeText = async (text) => { window.copied = text; }; 0`))
	b.presses("Copy ID", false)
	b.awaitScript("the ID is copied", fmt.Sprintf("window.copied === %q", waiting))
	b.picture("jobs-waiting")

	b.visits("jobs/" + inpainted)
	b.expectsTexts(".timeline .phase", "Upload", "Wait in the queue", "Run")
	b.expectsTexts(".job-params dt, .job-params dd", "prompt", hostileJobText, "seed", "42")
	b.expectsTexts(".pictures .members > *", "caption", hostileJobText, "scores", "[0.5,1]", "seed", "9007199254740993")
	b.expectsTexts(".pictures figcaption span", "style 0", "style 1",
		"Input: image", "Input: mask", "Output: image", "Output: depth", "Input: image", "Input: mask", "Output")
	b.resize(1440, 2400) // thumbnails load only near the viewport
	b.expectsThumbnails(6, 480)
	b.sees("Too large to preview")
	b.sees("No preview")
	b.awaitScript("no original is loaded, and no text runs",
		`!window.injected && performance.getEntriesByType('resource').every((r) => !r.name.includes('X-Amz-Signature'))`)
	original, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](`document.querySelector('.pictures figcaption a').href`))
	if want, _ := os.ReadFile(photographs(t)[0]); err != nil || !bytes.Equal(c.download(t, 0, original), want) {
		t.Errorf("%s is not the original (%v)", original, err)
	}
	saved := b.downloads(button("Download JSON"))
	if !strings.Contains(saved, "9007199254740993") || !strings.Contains(saved, `"job.created"`) || strings.Contains(saved, "X-Amz-Signature") {
		t.Errorf("the file must have exact results, the history and no presigned URLs:\n%s", saved)
	}
	b.isAccessible("a job with named files")
	b.picture("jobs-inpaint")

	b.useDarkPhone(1800)
	b.isAccessible("a job with named files on a phone")
	b.picture("jobs-inpaint-phone")
	b.visits("jobs?range=custom")
	b.expectsThumbnails(1, 128)
	b.isAccessible("the jobs on a phone")
	b.picture("jobs-list-phone")
}

// expectsTexts waits until the elements that match a selector have exactly these texts.
func (b *browser) expectsTexts(selector string, want ...string) {
	b.t.Helper()
	check := fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.textContent.trim()).join('|') === %q`, selector, strings.Join(want, "|"))
	b.awaitScript(fmt.Sprintf("see %q in %s", want, selector), check)
}

// expectsThumbnails waits until the page has that many images, none with a side above maxSide.
func (b *browser) expectsThumbnails(count, maxSide int) {
	b.t.Helper()
	check := fmt.Sprintf(`((all) => all.length === %d && all.every((i) => i.naturalWidth > 0 && Math.max(i.naturalWidth, i.naturalHeight) <= %d))
		([...document.querySelectorAll('main img')])`, count, maxSide)
	b.awaitScript(fmt.Sprint("see ", count, " thumbnails"), check)
}

// importPastJobs imports jobs that were created months, days and hours ago, and took 90 seconds.
func importPastJobs(t *testing.T, c *cluster) {
	t.Helper()
	user := client.OldUser{ID: "u_imported", Plan: "pro", CreatedAt: time.Now().AddDate(-1, 0, 0)}
	pastJob := func(id string, age time.Duration, item client.OldItem) client.OldJob {
		at := time.Now().Add(-age)
		job := client.OldJob{ID: id, User: user.ID, Status: item.Status, Preset: "interior", CreatedAt: at, FinishedAt: at.Add(90 * time.Second)}
		if item.Status == client.Failed {
			job.Items = []client.OldItem{item}
		}
		return job
	}
	failed := client.OldItem{Status: client.Failed, Error: hostileJobText}
	_, results, err := c.any.Operator().Import(t.Context(), client.Import{Users: []client.OldUser{user}, Jobs: []client.OldJob{
		pastJob("j_months", 60*24*time.Hour, failed),
		pastJob("j_days", 3*24*time.Hour, client.OldItem{Status: client.Done}),
		pastJob("j_hours", 3*time.Hour, failed),
	}})
	if err != nil || len(results) != 3 || results[0].Result != "imported" {
		t.Fatalf("import: %+v, %v", results, err)
	}
}

// runInpaintJob runs a job whose first item succeeds. Its second item fails, and has a mask of 256
// megapixels. The first item's depth map is not an image that the node can read.
func runInpaintJob(t *testing.T, c *cluster, u *user) string {
	t.Helper()
	ctx := t.Context()
	app, err := appfile.Parse(appfile.Name, []byte(inpaintPreset))
	if err == nil {
		err = rig.Configure(ctx, c.any, "inpainting", func(s *client.Settings) { s.Presets["inpaint"] = app.Presets["inpaint"] })
	}
	if err != nil {
		t.Fatal(err)
	}
	photo := func(i int) client.Body {
		content, err := os.ReadFile(photographs(t)[i])
		if err != nil {
			t.Fatal(err)
		}
		return bytes.NewReader(content)
	}
	const header = "IHDR\x00\x00\x3e\x80\x00\x00\x3e\x80\x08\x00\x00\x00\x00" // 16000 × 16000
	huge := "\x89PNG\r\n\x1a\n\x00\x00\x00\r" + header + "\x64\x15\x80\x02"
	job, err := u.any.Submit(ctx, client.Submission{
		Preset: "inpaint", Params: client.JSON(fmt.Sprintf(`{"prompt":%q,"seed":42}`, hostileJobText)),
		Inputs: map[string][]client.Body{"image": {photo(2), photo(0)}, "mask": {photo(1), strings.NewReader(huge)}},
		Shared: map[string][]client.Body{"style": {photo(0), photo(1)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	grant, err := c.any.Queue().Lease(ctx, client.Poll{WorkerID: "gpu-1", Presets: []string{"inpaint"}, MaxItems: 2, WholeJob: true, WaitS: 30})
	if err != nil || grant == nil {
		t.Fatalf("lease: %+v, %v", grant, err)
	}
	item := grant.Items[0]
	heic := strings.NewReader("\x00\x00\x00\x18ftypheic\x00\x00\x00\x00mif1heic")
	err = errors.Join(c.any.Upload(ctx, item.OutputURL, photo(2)), c.any.Upload(ctx, (*item.Outputs)[1].URL, heic))
	if err == nil {
		_, err = c.any.Queue().Results(ctx, grant.LeaseID,
			client.ItemResult{Idx: 0, Status: client.Done, Result: client.JSON(fmt.Sprintf(`{"caption":%q,"scores":[0.5,1],"seed":9007199254740993}`, hostileJobText))},
			client.ItemResult{Idx: 1, Status: client.Failed, Error: "the mask is too large"})
	}
	if err != nil {
		t.Fatal(err)
	}
	return job
}
