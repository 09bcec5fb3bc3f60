module zgrid

go 1.27
