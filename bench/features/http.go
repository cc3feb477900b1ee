// HTTP requests that several rows make.

package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
)

func b64(data []byte) string { return base64.StdEncoding.EncodeToString(data) }

// open sends an HTTP request and returns the body of the response. Headers are pairs of name and value.
func (r *run) open(method, route, body string, headers ...string) io.ReadCloser {
	if strings.HasPrefix(route, "/") {
		route = r.url + route
	}
	q := must(http.NewRequestWithContext(r, method, route, strings.NewReader(body)))
	for i := 0; i < len(headers); i += 2 {
		q.Header.Set(headers[i], headers[i+1])
	}
	q.Close = q.Header.Get("Connection") == "close"
	answer := must(r.http.Do(q))
	if answer.StatusCode > 299 {
		panic(fmt.Sprintf("%s: %.200s", answer.Status, must(io.ReadAll(answer.Body))))
	}
	return answer.Body
}

func (r *run) call(method, route, body string, headers ...string) {
	answer := r.open(method, route, body, headers...)
	defer answer.Close()
	must(io.Copy(io.Discard, answer))
}

func (r *run) post(route, format string, args ...any) {
	r.call("POST", route, fmt.Sprintf(format, args...))
}

// connects sends each request on a new connection.
func (r *run) connects(count int, method, route, body string) {
	each(count, 8, func(int) { r.call(method, route, body, "Connection", "close") })
}

// jsonWatch creates a watch through the gateway, calls opened, and reads so many events.
func (r *run) jsonWatch(events int, opened func(), format string, args ...any) {
	answer := r.open("POST", "/v3/watch", `{"create_request":`+fmt.Sprintf(format, args...)+"}")
	defer answer.Close()
	lines := bufio.NewReader(answer)
	must(lines.ReadBytes('\n'))
	for opened(); events > 0; {
		events -= bytes.Count(must(lines.ReadBytes('\n')), []byte(`"kv"`))
	}
}
