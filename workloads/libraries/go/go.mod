module hearsay

go 1.27
