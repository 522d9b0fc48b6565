module tidekv

go 1.27
