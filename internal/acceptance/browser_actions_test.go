//go:build browser

package acceptance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// The dashboard renders whenever a response arrives. Each action in this file therefore finds its
// element and acts on it in one script. chromedp.Click takes several round trips, and clicks
// whatever has moved to the measured position meanwhile, or a button that is still disabled.

// awaitScript evaluates a condition, which may be a promise, until it is truthy. An exception or a
// navigation counts as false.
func (b *browser) awaitScript(what, condition string) {
	b.t.Helper()
	check := chromedp.Evaluate[bool]("(async () => !!(await ("+condition+")))()", chromedp.EvalAwaitPromise)
	b.do(what, chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		var lastErr error
		for {
			holds, err := chromedp.Run(ctx, check)
			if err == nil && holds {
				return nil
			}
			if ctx.Err() == nil {
				lastErr = err
			}
			select {
			case <-tick.C:
			case <-ctx.Done():
				return errors.Join(ctx.Err(), lastErr)
			}
		}
	}))
}

func (b *browser) awaitVisible(selector string) {
	b.t.Helper()
	b.awaitScript("see "+selector, fmt.Sprintf("document.querySelector(%q)?.checkVisibility()", selector))
}

// clickOn clicks the first visible match of a CSS selector, or of an XPath that contains two
// slashes. It waits until the element is enabled and nothing covers it.
func (b *browser) clickOn(selector string) {
	b.t.Helper()
	b.awaitScript("click "+selector, fmt.Sprintf(`((selector) => {
		const byXPath = () => {
			const found = document.evaluate(selector, document, null, XPathResult.ORDERED_NODE_SNAPSHOT_TYPE);
			return Array.from({ length: found.snapshotLength }, (_, i) => found.snapshotItem(i));
		};
		const matches = selector.includes('//') ? byXPath() : [...document.querySelectorAll(selector)];
		const target = matches.find((e) => e.checkVisibility());
		if (!target || target.disabled) return false;
		target.scrollIntoView({ block: 'center', inline: 'center' });
		const box = target.getClientRects()[0];
		const top = document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2);
		if (!target.contains(top)) throw new Error('covered by ' + top?.outerHTML.slice(0, 200));
		target.focus();
		target.click();
		return true;
	})(%q)`, selector))
}

// typeInto replaces the text of a field by pressing keys.
func (b *browser) typeInto(selector, keys string) {
	b.t.Helper()
	b.awaitScript("focus "+selector, fmt.Sprintf(`((field) => {
		field.focus();
		field.select();
		return document.activeElement === field;
	})(document.querySelector(%q))`, selector))
	b.do("type into "+selector, chromedp.KeyEvent(keys))
}

// setsField sets a field without keys, because the pickers of selects and dates are not part of the page.
func (b *browser) setsField(selector, value string) {
	b.t.Helper()
	b.awaitScript("set "+selector, fmt.Sprintf(`((field, value) => {
		if (field.options && ![...field.options].some((o) => o.value === value)) return false;
		field.value = value;
		for (const type of ['input', 'change']) field.dispatchEvent(new Event(type));
		return true;
	})(document.querySelector(%q), %q)`, selector, value))
}

// logsIn opens a page of the dashboard, and submits a token in the form that appears instead.
func (b *browser) logsIn(page, token string) {
	b.t.Helper()
	b.do("open "+page, chromedp.Navigate(b.base+"/admin/#/"+page))
	b.typeInto("input[name=token]", token+"\r")
	b.awaitVisible("header nav")
}

// downloads clicks a button, and returns the text of the file that the page saves.
func (b *browser) downloads(selector string) string {
	b.t.Helper()
	b.do("capture the download", chromedp.Evaluate[chromedp.Void](`{
		window.saved = undefined;
		URL.createObjectURL = (file) => { file.text().then((text) => (window.saved = text)); return ''; };
		HTMLAnchorElement.prototype.click = function () { if (!this.download) HTMLElement.prototype.click.call(this); };
	}`))
	b.clickOn(selector)
	b.awaitScript("the file is saved", "window.saved")
	text, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("window.saved"))
	if err != nil {
		b.t.Fatal(err)
	}
	return text
}

func (b *browser) resize(width, height int64) {
	b.t.Helper()
	b.do("resize", chromedp.EmulateViewport(width, height))
}

func (b *browser) useDarkPhone(height int64) {
	b.t.Helper()
	dark := chromedp.Func(func(ctx context.Context, at *chromedp.Target) error {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: "dark"}}
		_, err := cdp.Call(ctx, at, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		return err
	})
	b.do("use a dark phone", dark, chromedp.EmulateViewport(390, height, chromedp.EmulateMobile))
}

// axeViolations runs axe-core. Its rules yield to the page, and can report an element that a
// refresh has just detached. It runs again if it found violations while the page changed.
const axeViolations = `(async () => {
	for (let attempt = 1; ; attempt++) {
		let changed = false;
		const observer = new MutationObserver(() => (changed = true));
		observer.observe(document.body, { subtree: true, childList: true, attributes: true, characterData: true });
		const { violations } = await axe.run({ resultTypes: ['violations'] });
		observer.disconnect();
		if (violations.length > 0 && changed && attempt < 4) continue;
		return violations.map((v) => v.id + ': ' + v.help + ': ' + v.nodes.map((n) => n.html.slice(0, 160)).join(' | '));
	}
})()`
