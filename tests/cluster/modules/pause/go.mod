module bindproxy.io/tests/pause

go 1.27.0
