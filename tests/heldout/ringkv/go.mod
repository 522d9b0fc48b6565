module ringkv

go 1.27
