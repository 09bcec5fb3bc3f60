module zgrid/tests/redis/matrix

go 1.26.0

require github.com/redis/rueidis v1.0.19
