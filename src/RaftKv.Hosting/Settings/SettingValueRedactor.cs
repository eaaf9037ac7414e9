namespace RaftKv.Hosting.Settings;

/// <summary>Removes setting values from messages. The binder quotes a value that it cannot convert, and application code may quote any.</summary>
internal static class SettingValueRedactor
{
    private const int UnquotedValueLengthMin = 4;

    private static readonly string[] SecretNameParts = ["pass", "pwd", "secret", "token", "key", "pin", "credential"];

    public static string Redact(string message, params SettingValues[] settings) => Redact(message, settings, static _ => false);

    /// <summary>Returns the exception, or a substitute with its redacted text if it quotes a value.</summary>
    public static Exception Redact(Exception error, params SettingValues[] settings)
    {
        for (Exception? cause = error; cause is not null; cause = cause.InnerException)
        {
            if (Redact(cause.Message, settings) != cause.Message)
                return new InvalidOperationException(Redact(error.ToString(), settings));
        }
        return error;
    }

    /// <summary>Redacts a trial's message, but keeps words and numbers that only happen to equal a value, such as the bounds of a range.</summary>
    public static string Redact(SettingsFailure failure, SettingValues tested, SettingValues published, SettingsTrials trials)
    {
        return Redact(failure.Message, [tested, published], IsCoincidence);

        // A text does not come from a setting if the message stays the same when the setting changes. That test misses a value that the application
        // has cached, so it does not apply to anything that looks like a secret.
        bool IsCoincidence(string value)
        {
            string[] names = [.. tested.Items.Where(item => item.Value.Trim() == value).Select(static item => item.Key)];
            if (names.Length == 0 || !(value.All(char.IsAsciiLetter) || value.All(char.IsAsciiDigit)) || SecretRedactor.Redact(value) != value
                || names.Any(static name => SecretNameParts.Any(part => name.Contains(part, StringComparison.OrdinalIgnoreCase))))
                return false;
            string otherValue = value[..^1] + (value[^1] == '0' ? '1' : '0');
            SettingValues changed = names.Aggregate(tested, (values, name) => values.With(name, otherValue));
            return trials.FailureOf(failure.Source, changed)?.Violations.IsSupersetOf(failure.Violations) == true;
        }
    }

    private static string Redact(string message, SettingValues[] settings, Func<string, bool> isCoincidence)
    {
        foreach (string value in settings.SelectMany(static values => values.Items.Values).Select(static value => value.Trim()).Distinct()
            .Where(static value => value.Length > 0).OrderByDescending(static value => value.Length))
        {
            // Replacing a short value everywhere would garble the message.
            string quote = value.Length < UnquotedValueLengthMin ? "'" : "";
            if (message.Contains(quote + value + quote, StringComparison.Ordinal) && !isCoincidence(value))
                message = message.Replace(quote + value + quote, $"{quote}***{quote}", StringComparison.Ordinal);
        }
        return message;
    }
}
