# Perl loads this module through PERL5OPT. In `prove`, it copies the TAP of each script to a file.
# The file starts with the script's name and ends with the result that the harness gave it.
#
# PERL_TEST_HARNESS_DUMP_TAP would omit the exit code, and a second run would replace the results of the first.
package HearsayProve;
use strict;
use warnings;

if ($0 =~ m{(^|/)prove$}) {
    require IO::Handle;
    require TAP::Harness;
    my $make_parser = \&TAP::Harness::make_parser;
    my $count       = 0;

    no warnings 'redefine';
    *TAP::Harness::make_parser = sub {
        my (undef, $job) = @_;
        my ($parser, $session) = $make_parser->(@_);
        my $path = "$ENV{HEARSAY_RESULTS}/$$-" . ++$count . '.prove';
        open(my $copy, '>', $path) or die "cannot create $path: $!";
        $copy->autoflush(1);
        $copy->say($job->description);
        $parser->callback(ALL => sub { no warnings 'utf8'; print {$copy} $_[0]->raw, "\n" });
        $parser->callback(EOF => sub { $copy->say($_[0]->has_problems ? 'FAIL' : 'PASS'); $copy->close });
        return ($parser, $session);
    };
}

1;
