package handlers

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/objects"
	"github.com/akfldk1028/stoker/internal/oidc"
)

// settingsExample are settings, for the descriptions of routes.
const settingsExample = `{"plans": {"free": {"max_concurrency": 1, "max_rule_slots": 2, "max_items": 10, "start_credits": 10, "weight": 1, "max_leased":
	10, "max_wait": "30m"}}, "presets": {"seller": {"name": "Shop", "description": "", "price": 1, "concepts": ["Body", "Logo"],
	"protect": ["Logo"], "queue": "0s", "load": "10m", "exec": "5m", "templates": []}}, "budgets": {"upload": "1h", "execute": "1d",
	"queue": "1d", "run": "1d"}, "leases": {"ttl": "1m", "first_contact": "10s"}, "limits": {"queue_depth": 1000000, "max_upload":
	"25MiB", "token_life": "30d", "picture_types": ["image/jpeg", "image/png"]}, "cors": {"origins": ["https://app.example.org"]}}`

var settingsRoutes = []route{
	on("GET", "/admin/settings", adminRead, 200, (*Server).adminSettings, &spec{
		id: "adminSettings", summary: "The app's settings in force", reads: true,
		answer: `{"version": 4, "in_force": true, "deployed_at": "2025-01-02T03:04:05.678Z", "by": "ci", "author": "ada@laptop",
			"message": "dearer", "rollback_of": null, "settings": ` + settingsExample + `}`,
	}),
	on("POST", "/admin/settings", admin, 200, (*Server).adminDeploy, &spec{
		id: "adminDeploy", summary: "Put other settings into force", keyed: true, strict: true,
		about: "On all nodes at one entry of the log, as a new version unless nothing changes. Plans and presets are those " +
			"named; what else is left out is as in a new cluster. Jobs keep the price, budgets and limits they were created " +
			"under. Members that are not known are refused.",
		example: `{"settings": ` + settingsExample + `, "base": 4,
			"author": "ada@laptop", "message": "dearer"}`,
		answer: `{"version": 5, "changed": true}`,
	}),
	on("POST", "/admin/settings/check", adminRead, 200, (*Server).adminCheckSettings, &spec{
		id: "adminCheckSettings", summary: "What a deploy would change or be refused for", strict: true,
		example: `{"settings": ` + settingsExample + `, "base": 4}`,
		answer:  `{"version": 4, "changes": false, "before": ` + settingsExample + `, "after": ` + settingsExample + `}`,
	}),
	on("POST", "/admin/settings/rollback", admin, 200, (*Server).adminRollback, &spec{
		id: "adminRollback", summary: "Put an older version's content into force, as a new version", keyed: true, strict: true,
		example: `{"to": 3, "base": 5, "author": "ada@laptop", "message": "too dear"}`,
		answer:  `{"version": 6, "changed": true}`,
	}),
	on("GET", "/admin/settings/versions", adminRead, 200, (*Server).adminVersions, &spec{
		id: "adminVersions", summary: "Versions of the settings, newest first", reads: true,
		answer: `{"versions": [{"version": 4, "in_force": true, "deployed_at": "2025-01-02T03:04:05.678Z", "by": "ci",
			"author": "ada@laptop", "message": "dearer", "rollback_of": null}], "next_cursor": null}`,
	}),
	on("GET", "/admin/settings/versions/{version}", adminRead, 200, (*Server).adminVersion, &spec{
		id: "adminVersion", summary: "One version of the settings", reads: true,
		answer: `{"version": 4, "in_force": true, "deployed_at": "2025-01-02T03:04:05.678Z", "by": "ci", "author": "ada@laptop",
			"message": "dearer", "rollback_of": null, "settings": ` + settingsExample + `}`,
	}),
}

// versionView is a version with its content. client.SettingsVersion is the same, as a file has it.
type versionView struct {
	client.SettingsLine
	Settings settingsForm `json:"settings"`
}

func versionOf(v *fsm.View, s fsm.Settings) client.SettingsLine {
	line := client.SettingsLine{Version: s.Version, InForce: s.Version == v.SettingsVersion()}
	if d := s.Deployed; d != nil {
		at := stamp(d.At)
		line.DeployedAt, line.By, line.Author, line.Message = &at, d.By, d.Author, d.Message
		if d.Of != 0 {
			line.RollbackOf = &d.Of
		}
	}
	return line
}

// adminSettings shows the settings in force.
func (s *Server) adminSettings(c *call, _ nothing) (out versionView, err error) {
	v, err := c.view()
	if err != nil {
		return out, err
	}
	now := v.Settings()
	return versionView{versionOf(v, now), formOf(now)}, nil
}

// adminVersion shows one version.
func (s *Server) adminVersion(c *call, in at[string]) (out versionView, err error) {
	v, err := c.view()
	if err != nil {
		return out, err
	}
	n, err := strconv.ParseUint(in.ID, 10, 64)
	set, ok := v.SettingsOf(n)
	if err != nil || !ok {
		return out, fsm.Refuse(fsm.NotFound, "there is no version %.20q; %d is in force", in.ID, v.SettingsVersion())
	}
	return versionView{versionOf(v, set), formOf(set)}, nil
}

// versionMark is the version before which a list goes on.
type versionMark uint64

func (m *versionMark) parse(text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return notOurs("cursor")
	}
	*m = versionMark(n)
	return nil
}

type versionsOf struct {
	Cursor versionMark `query:"cursor" schema:"string" doc:"where the last page ended"`
	Limit  lines       `query:"limit" doc:"50 at most"`
}

// adminVersions lists versions, newest first.
func (s *Server) adminVersions(c *call, in versionsOf) (out paged[client.SettingsPage], err error) {
	v, err := c.view()
	if err != nil {
		return out, err
	}
	before := v.SettingsVersion() + 1
	if in.Cursor != 0 {
		before = min(uint64(in.Cursor), before)
	}
	for n := before; n > 1; n-- {
		if len(out.List.Versions) == in.Limit.most() {
			next := strconv.FormatUint(n, 10)
			out.Next = &next
			break
		}
		set, _ := v.SettingsOf(n - 1)
		out.List.Versions = append(out.List.Versions, versionOf(v, set))
	}
	return out, nil
}

// strictly refuses members that a request has not: a misspelled limit must not be
// the default one.
var strictly = json.RejectUnknownMembers(true)

// checkedSettings are settings to be looked at.
type checkedSettings struct {
	Settings settingsForm `json:"settings"`
	Base     uint64       `json:"base"` // the version that they were made from; 0: whichever is in force
}

func (in *checkedSettings) begin()             { in.Settings = blankForm() }
func (in *checkedSettings) check(wrong *flaws) { in.Settings.check(wrong) }

// settingsCheck is what a deploy would change.
type settingsCheck struct {
	Version uint64       `json:"version"` // in force
	Changes bool         `json:"changes"`
	Before  settingsForm `json:"before"`
	After   settingsForm `json:"after"`
}

// adminCheckSettings says what a deploy would do or be refused for.
func (s *Server) adminCheckSettings(c *call, in checkedSettings) (out settingsCheck, err error) {
	c.proposed = true // for the audit log: this is a look
	v, err := c.view()
	if err != nil {
		return out, err
	}
	now, then := v.Settings(), in.Settings.settings()
	then.Bucket = now.Bucket
	if err := v.MayDeploy(then, in.Base); err != nil {
		return out, err
	}
	return settingsCheck{now.Version, !then.Same(now), formOf(now), formOf(then)}, nil
}

// deployedSettings are settings to be put into force.
type deployedSettings struct {
	client.Deployment
	Settings settingsForm `json:"settings"`
}

func (in *deployedSettings) begin()             { in.Settings = blankForm() }
func (in *deployedSettings) check(wrong *flaws) { in.Settings.check(wrong) }

// adminDeploy puts other settings into force.
func (s *Server) adminDeploy(c *call, in deployedSettings) (client.Deployed, error) {
	set := in.Settings.settings()
	if err := set.TooEarly(c.local().Level()); err != nil {
		return client.Deployed{}, err
	}
	a, err := apply(c, fsm.Deploy{Settings: set, Base: in.Base, Author: in.Author, Message: in.Message})
	return client.Deployed(a), err
}

// adminRollback puts an older version's content into force.
func (s *Server) adminRollback(c *call, in client.SettingsRollback) (client.Deployed, error) {
	a, err := apply(c, fsm.Rollback{To: in.To, Base: in.Base, Author: in.Author, Message: in.Message})
	return client.Deployed(a), err
}

// settingsForm is the app's configuration on the wire: what is in its file, under
// the same names. Times and sizes are texts as people write them.
type settingsForm struct {
	Plans   map[string]planForm   `json:"plans"`
	Presets map[string]presetForm `json:"presets"`
	Budgets budgetsForm           `json:"budgets"`
	Leases  leasesForm            `json:"leases"`
	Limits  limitsForm            `json:"limits"`
	Keep    retentionForm         `json:"retention"`
	CORS    *corsForm             `json:"cors,omitzero"`
	Rates   *ratesForm            `json:"rates,omitzero"`
	Hooks   map[string]hookForm   `json:"webhooks,omitempty"`

	Payments *client.PaymentSettings `json:"payments,omitzero"`

	SignIn   map[string]client.ProviderSettings `json:"sign_in,omitempty"`
	Accounts *accountsForm                      `json:"accounts,omitzero"`
}

type accountsForm struct {
	DeleteAfter span `json:"delete_after"`
}

type planForm struct {
	MaxConcurrency int   `json:"max_concurrency"`
	MaxRuleSlots   int   `json:"max_rule_slots"`
	MaxItems       int   `json:"max_items"`
	StartCredits   int64 `json:"start_credits"`
	Weight         int64 `json:"weight"`
	MaxLeased      int   `json:"max_leased"`
	MaxWait        span  `json:"max_wait"`
}

type presetForm struct {
	Name        string                  `json:"name"`
	Description string                  `json:"description"`
	Price       int64                   `json:"price"`
	Concepts    []string                `json:"concepts"`
	Protect     []string                `json:"protect"`
	Queue       span                    `json:"queue"`
	Load        span                    `json:"load"`
	Exec        span                    `json:"exec"`
	Templates   []client.OutputTemplate `json:"templates"`
}

type budgetsForm struct {
	Upload  span `json:"upload"`
	Execute span `json:"execute"`
	Queue   span `json:"queue"`
	Run     span `json:"run"`
}

type leasesForm struct {
	TTL          span `json:"ttl"`
	FirstContact span `json:"first_contact"`
}

type limitsForm struct {
	QueueDepth   int      `json:"queue_depth"`
	MaxUpload    size     `json:"max_upload"`
	TokenLife    span     `json:"token_life"`
	PictureTypes []string `json:"picture_types"`
	Replicas     int      `json:"replicas"`
}

type retentionForm struct {
	Inputs   keepForm         `json:"inputs"`
	Outputs  keepForm         `json:"outputs"`
	Previews keepForm         `json:"previews"`
	Prefixes []prefixKeepForm `json:"prefixes"`
	Records  keepForm         `json:"records"` // of jobs, in the state
}

type keepForm struct {
	Done     span `json:"done"`
	Failed   span `json:"failed"`
	Canceled span `json:"canceled"`
}

type prefixKeepForm struct {
	Prefix string `json:"prefix"`
	For    span   `json:"for"`
}

// retentionOf writes it out; none is that all is kept for ever.
func retentionOf(r *fsm.Retention) (f retentionForm) {
	if r == nil {
		return f
	}
	of := func(k fsm.Keep) keepForm { return keepForm{span(k.Done), span(k.Failed), span(k.Canceled)} }
	f = retentionForm{Inputs: of(r.Inputs), Outputs: of(r.Outputs), Previews: of(r.Previews), Records: of(r.Records)}
	for _, p := range r.Prefixes {
		f.Prefixes = append(f.Prefixes, prefixKeepForm{p.Prefix, span(p.For)})
	}
	return f
}

func (f retentionForm) retention() *fsm.Retention {
	of := func(k keepForm) fsm.Keep {
		return fsm.Keep{Done: int64(k.Done), Failed: int64(k.Failed), Canceled: int64(k.Canceled)}
	}
	r := &fsm.Retention{Inputs: of(f.Inputs), Outputs: of(f.Outputs), Previews: of(f.Previews), Records: of(f.Records)}
	for _, p := range f.Prefixes {
		r.Prefixes = append(r.Prefixes, fsm.PrefixKeep{Prefix: p.Prefix, For: int64(p.For)})
	}
	forever := fsm.Keep{}
	if r.Inputs == forever && r.Outputs == forever && r.Previews == forever && r.Records == forever && r.Prefixes == nil {
		return nil
	}
	return r
}

type corsForm struct {
	Origins []string `json:"origins"`
}

type ratesForm struct {
	SignUps     int `json:"signups_per_minute"`
	Address     int `json:"requests_per_second"`
	User        int `json:"user_requests_per_second"`
	WrongTokens int `json:"wrong_tokens_per_minute"`
}

type hookForm struct {
	URL          string   `json:"url"`
	Events       []string `json:"events"`
	Secrets      []string `json:"secrets"`
	AllowPrivate bool     `json:"allow_private"`
	Disabled     bool     `json:"disabled"`
	APIKey       string   `json:"api_key,omitempty"`
}

// formOf writes settings out.
func formOf(s fsm.Settings) settingsForm {
	f := settingsForm{
		Plans: map[string]planForm{}, Presets: map[string]presetForm{},
		Budgets: budgetsForm{span(s.Budgets.Upload), span(s.Budgets.Execute), span(s.Budgets.Queue), span(s.Budgets.Run)},
		Leases:  leasesForm{span(s.LeaseTTL), span(s.FirstContact)},
		Limits:  limitsForm{s.QueueDepth, size(s.MaxUpload), span(s.TokenLife), s.Pictures(), s.Replicas},
	}
	for name, p := range s.Plans {
		f.Plans[name] = planForm{p.MaxConcurrency, p.MaxRuleSlots, p.MaxItems, p.StartCredits, p.Weight, p.MaxLeased, span(p.MaxWait)}
	}
	for id, p := range s.Presets {
		one := presetForm{
			Name: p.Name, Description: p.Description, Price: p.Price, Concepts: p.Concepts, Protect: p.Protect,
			Queue: span(p.Queue), Load: span(p.Load), Exec: span(p.Exec),
		}
		for _, t := range p.Templates {
			one.Templates = append(one.Templates, client.OutputTemplate(t))
		}
		f.Presets[id] = one
	}
	f.Keep = retentionOf(s.Retention)
	if s.CORS != nil {
		f.CORS = &corsForm{s.CORS.Origins}
	}
	if r := s.Rates; r != nil {
		f.Rates = &ratesForm{r.SignUps, r.Address, r.User, r.WrongTokens}
	}
	for name, h := range s.Webhooks {
		if f.Hooks == nil {
			f.Hooks = map[string]hookForm{}
		}
		f.Hooks[name] = hookForm(h)
	}
	f.SignIn = map[string]client.ProviderSettings{}
	for name, p := range s.SignIn {
		f.SignIn[name] = client.ProviderSettings(p)
	}
	if s.DeleteAfter != 0 {
		f.Accounts = &accountsForm{span(s.DeleteAfter)}
	}
	if p := s.Payments; p != nil {
		f.Payments = &client.PaymentSettings{CollectRefunds: p.CollectRefunds, Products: map[string]client.ProductSettings{}}
		f.Payments.Stripe.ReturnTo, f.Payments.RevenueCat.Sandbox = p.ReturnTo, p.Sandbox
		for id, one := range p.Products {
			f.Payments.Products[id] = client.ProductSettings(one)
		}
	}
	return f
}

// blankForm is what a form says that leaves everything out: plans and presets are
// its own to name, all else is as in a new cluster.
func blankForm() settingsForm {
	f := formOf(fsm.DefaultSettings())
	f.Plans, f.Presets = nil, nil
	return f
}

// check is what the machine leaves to those who propose: nodes of different
// versions would have to agree on it.
func (f settingsForm) check(wrong *flaws) {
	for i, kind := range f.Limits.PictureTypes {
		wrong.unless(slices.Contains(objects.PictureKinds(), kind), fmt.Sprintf("limits.picture_types[%d]", i), "would match no picture; there are %s", strings.Join(objects.PictureKinds(), ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(f.SignIn)) {
		wrong.unless(saneName.MatchString(name), "sign_in."+name, "a provider's name is made of letters, digits, _ and -")
		wrong.unless(oidc.Secure(cmp.Or(f.SignIn[name].Issuer, oidc.Preset(name))), "sign_in."+name+".issuer",
			"must be the https address that the provider's ID tokens have as iss; only apple and google need none")
	}
	wrong.unless(f.Accounts == nil || f.Accounts.DeleteAfter > 0, "accounts.delete_after", "must be more than 0s; without [accounts] it is 14d")
	for _, name := range slices.Sorted(maps.Keys(f.Hooks)) {
		u, err := url.Parse(f.Hooks[name].URL)
		wrong.unless(err == nil && u.Hostname() != "", "webhooks."+name+".url", "is no address that can be reached, as in https://shop.example.org/stoker")
	}
}

// settings reads the form. Equal meanings give equal settings: a list that is
// empty and one that is not there are the same but for the origins, where an empty
// one means nobody.
func (f settingsForm) settings() fsm.Settings {
	s := fsm.Settings{
		Plans: map[string]fsm.Plan{}, Presets: map[string]fsm.Preset{},
		Budgets:  fsm.Budgets{Upload: int64(f.Budgets.Upload), Execute: int64(f.Budgets.Execute), Queue: int64(f.Budgets.Queue), Run: int64(f.Budgets.Run)},
		LeaseTTL: int64(f.Leases.TTL), FirstContact: int64(f.Leases.FirstContact),
		QueueDepth: f.Limits.QueueDepth, MaxUpload: int64(f.Limits.MaxUpload), TokenLife: int64(f.Limits.TokenLife),
	}
	if !slices.Equal(f.Limits.PictureTypes, fsm.DefaultPictureTypes()) { // which are told by none
		s.PictureTypes = some(f.Limits.PictureTypes)
	}
	for name, p := range f.Plans {
		s.Plans[name] = fsm.Plan{
			MaxConcurrency: p.MaxConcurrency, MaxRuleSlots: p.MaxRuleSlots, MaxItems: p.MaxItems,
			StartCredits: p.StartCredits, Weight: p.Weight, MaxLeased: p.MaxLeased, MaxWait: int64(p.MaxWait),
		}
	}
	for id, p := range f.Presets {
		one := fsm.Preset{
			ID: id, Name: p.Name, Description: p.Description, Price: p.Price, Concepts: some(p.Concepts), Protect: some(p.Protect),
			Queue: int64(p.Queue), Load: int64(p.Load), Exec: int64(p.Exec),
		}
		for _, t := range p.Templates {
			one.Templates = append(one.Templates, fsm.Template(t))
		}
		s.Presets[id] = one
	}
	s.Retention, s.Replicas = f.Keep.retention(), f.Limits.Replicas
	if f.CORS != nil {
		s.CORS = &fsm.CORS{Origins: some(f.CORS.Origins)}
	}
	if r := f.Rates; r != nil && *r != (ratesForm{}) {
		s.Rates = &fsm.Rates{SignUps: r.SignUps, Address: r.Address, User: r.User, WrongTokens: r.WrongTokens}
	}
	for name, h := range f.Hooks {
		if s.Webhooks == nil {
			s.Webhooks = map[string]fsm.Webhook{}
		}
		h.Events, h.Secrets = some(h.Events), some(h.Secrets)
		s.Webhooks[name] = fsm.Webhook(h)
	}
	for name, p := range f.SignIn {
		if s.SignIn == nil {
			s.SignIn = map[string]fsm.Provider{}
		}
		p.Issuer = cmp.Or(p.Issuer, oidc.Preset(name))
		s.SignIn[name] = fsm.Provider(p)
	}
	if f.Accounts != nil {
		s.DeleteAfter = int64(f.Accounts.DeleteAfter)
	}
	if p := f.Payments; p != nil {
		s.Payments = &fsm.Payments{CollectRefunds: p.CollectRefunds, ReturnTo: p.Stripe.ReturnTo, Sandbox: p.RevenueCat.Sandbox}
		for id, one := range p.Products {
			if s.Payments.Products == nil {
				s.Payments.Products = map[string]fsm.Product{}
			}
			s.Payments.Products[id] = fsm.Product(one)
		}
	}
	return s
}

// some gives nil for an empty list.
func some(list []string) []string {
	if len(list) == 0 {
		return nil
	}
	return list
}

// span is a time, as in 90s, 1h30m or 14d.
type span int64

// MarshalText writes it with the largest units that do.
func (s span) MarshalText() ([]byte, error) {
	const day = 24 * time.Hour
	d := time.Duration(s)
	if d != 0 && d%day == 0 {
		return fmt.Appendf(nil, "%dd", d/day), nil
	}
	text := d.String()
	if d != 0 && d%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if d != 0 && d%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return []byte(text), nil
}

// UnmarshalText reads Go's durations, and days before them.
func (s *span) UnmarshalText(text []byte) error {
	wrong := &shapeError{"must be a time as in 90s, 1h30m or 14d"}
	days, rest, found := strings.Cut(string(text), "d")
	if !found {
		days, rest = "0", days
	}
	n, err := strconv.ParseInt(days, 10, 64)
	if err != nil || n < 0 || n > 50_000 {
		return wrong
	}
	d := time.Duration(0)
	if rest != "" {
		if d, err = time.ParseDuration(rest); err != nil || d < 0 || d > 1_000_000*time.Hour {
			return wrong
		}
	}
	*s = span(time.Duration(n)*24*time.Hour + d)
	return nil
}

// size is a number of bytes, as in 25MiB.
type size int64

// units by name, the largest first.
var sizeUnits = []struct {
	name string
	is   int64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}}

// MarshalText writes it with the largest unit that does.
func (s size) MarshalText() ([]byte, error) {
	for _, u := range sizeUnits {
		if s != 0 && int64(s)%u.is == 0 {
			return fmt.Appendf(nil, "%d%s", int64(s)/u.is, u.name), nil
		}
	}
	return []byte("0B"), nil
}

// UnmarshalText reads a whole number and a unit.
func (s *size) UnmarshalText(text []byte) error {
	for _, u := range sizeUnits {
		if number, found := strings.CutSuffix(string(text), u.name); found {
			n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
			if err != nil || n < 0 || n > 1<<62/u.is {
				break
			}
			*s = size(n * u.is)
			return nil
		}
	}
	return &shapeError{"must be a size as in 512KiB, 25MiB or 1GiB"}
}
