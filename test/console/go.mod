module github.com/okapi-kv/okapi/test/console

go 1.26.0

require (
	github.com/chromedp/cdproto v0.160.1
	github.com/chromedp/chromedp v0.24.0
	github.com/okapi-kv/okapi/test v0.0.0
)

require (
	github.com/go-json-experiment/json v0.0.0-20260213210345-44df1a37e875 // indirect
	github.com/okapi-kv/okapi v0.0.0
	golang.org/x/sys v0.49.0 // indirect
)

replace (
	github.com/okapi-kv/okapi/test => ../
	github.com/okapi-kv/okapi/test/scenarios => ../scenarios
)

replace github.com/okapi-kv/okapi/recipes => ../../recipes

replace github.com/okapi-kv/okapi => ../..
