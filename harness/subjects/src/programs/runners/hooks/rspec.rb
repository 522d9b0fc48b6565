# RSpec loads this file through SPEC_OPTS. It reports the result of each example.
module Hearsay
  MESSAGE_CHARS_MAX = 4000
  ASSERTION = /(ExpectationNotMetError|MockExpectationError|Assertion|AssertionFailedError)\z/
  # The file stays open, because an example can replace the methods of File.
  EVENTS = File.open("#{ENV['HEARSAY_RESULTS']}/events", 'ab')

  # Appends an event. `events.rs` defines the format.
  def self.report(event, name, message = '', time = nil)
    time = time ? time.to_f : 'null'
    EVENTS.syswrite(%({"event":"#{event}","name":#{quote(name)},"message":#{quote(message)},"time":#{time}}\n))
  end

  # The json library could conflict with the version that Bundler selects later.
  def self.quote(value)
    text = value.to_s.dup.force_encoding('UTF-8').scrub[0, MESSAGE_CHARS_MAX]
    %("#{text.gsub(/["\\\x00-\x1f]/) { |letter| format('\u%04x', letter.ord) }}")
  end

  def self.assertion(error)
    errors = error.respond_to?(:all_exceptions) ? error.all_exceptions : [error, error.cause]
    errors.find { |candidate| candidate.class.ancestors.any? { |type| ASSERTION =~ type.name } }
  end

  def self.report_exception(name, error, body_error = nil)
    failure = assertion(error) || body_error
    cause = failure || error
    report(failure ? 'failed' : 'broken', name, cause.message, RSpec::Core::Time.now)
  end

  # Distinguishes the exception of an example's body from the exceptions of its hooks.
  module Example
    attr_reader :hearsay_body_error

    def set_exception(error, *)
      # These exceptions show that the example itself is broken.
      is_broken = error.is_a?(ScriptError) || error.instance_of?(NameError)
      @hearsay_body_error = error if @hearsay_in_body && !is_broken
      super
    end

    private

    def run_before_example
      @hearsay_body_error = nil
      super
      @hearsay_in_body = true
    end

    def run_after_example
      @hearsay_in_body = false
      super
    end
  end

  # Registering a listener would create the reporter before the project has configured its output.
  module Reporter
    # RSpec prints its summary even after `exit`, but this method does not return then.
    def report(*)
      super.tap { Hearsay.report('finished', Process.pid) unless RSpec.world.wants_to_quit }
    end

    def example_passed(example)
      Hearsay.report(RSpec.configuration.dry_run? ? 'skipped' : 'passed', example.id)
      super
    end

    def example_pending(example)
      Hearsay.report('skipped', example.id)
      super
    end

    def example_failed(example)
      Hearsay.report_exception(example.full_description, example.execution_result.exception, example.hearsay_body_error)
      super
    end

    def notify_non_example_exception(error, context)
      Hearsay.report_exception(context.lines.first.strip.delete('`').chomp('.'), error)
      super
    end
  end

  RSpec::Core::Example.prepend(Example)
  RSpec::Core::Reporter.prepend(Reporter)
  %w[suite began].each { |event| report(event, Process.pid) }
end
