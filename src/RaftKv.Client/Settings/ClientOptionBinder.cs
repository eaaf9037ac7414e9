using System.Globalization;

namespace RaftKv.Client.Settings;

/// <summary>Sets options by name. Names are case-insensitive.</summary>
internal static class ClientOptionBinder
{
    // Each setter returns null on success, or a description of the expected value.
    private static readonly Dictionary<string, Func<RaftKvClientOptions, string, string?>> Setters = new(StringComparer.OrdinalIgnoreCase)
    {
        [nameof(RaftKvClientOptions.EndPoints)] = TextSetter(static (options, value) => options.EndPoints = value),
        [nameof(RaftKvClientOptions.User)] = TextSetter(static (options, value) => options.User = value),
        [nameof(RaftKvClientOptions.Password)] = TextSetter(static (options, value) => options.Password = value),
        [nameof(RaftKvClientOptions.TrustedCaFile)] = TextSetter(static (options, value) => options.TrustedCaFile = value),
        [nameof(RaftKvClientOptions.CertificateFile)] = TextSetter(static (options, value) => options.CertificateFile = value),
        [nameof(RaftKvClientOptions.KeyFile)] = TextSetter(static (options, value) => options.KeyFile = value),
        [nameof(RaftKvClientOptions.RequestTimeout)] = DurationSetter(static (options, value) => options.RequestTimeout = value),
        [nameof(RaftKvClientOptions.ConnectTimeout)] = DurationSetter(static (options, value) => options.ConnectTimeout = value),
        [nameof(RaftKvClientOptions.KeepAliveInterval)] = DurationSetter(static (options, value) => options.KeepAliveInterval = value),
        [nameof(RaftKvClientOptions.AnswerBytesMax)] = SizeSetter(static (options, value) => options.AnswerBytesMax = value),
        [nameof(RaftKvClientOptions.WatchBufferBytes)] = SizeSetter(static (options, value) => options.WatchBufferBytes = value),
    };

    /// <summary>Sets an option.</summary>
    /// <returns>What is wrong, as the rest of a sentence that begins with the option's name; null on success.</returns>
    public static string? SetOrGetError(RaftKvClientOptions options, string name, string value)
    {
        if (!Setters.TryGetValue(name, out Func<RaftKvClientOptions, string, string?>? setter))
            return $"is not a client option. The options are {string.Join(", ", Setters.Keys)}.";
        return setter(options, value) is { } expectedFormat ? $"is '{SecretRedactor.Redact(value)}', but must be {expectedFormat}." : null;
    }

    private static Func<RaftKvClientOptions, string, string?> TextSetter(Action<RaftKvClientOptions, string> setter) => (options, value) =>
    {
        setter(options, value);
        return null;
    };

    private static Func<RaftKvClientOptions, string, string?> DurationSetter(Action<RaftKvClientOptions, TimeSpan> setter) => (options, value) =>
    {
        if (DurationSettingParser.Parse(value) is not { } duration)
            return DurationSettingParser.ExpectedFormat;
        setter(options, duration);
        return null;
    };

    private static Func<RaftKvClientOptions, string, string?> SizeSetter(Action<RaftKvClientOptions, int> setter) => (options, value) =>
    {
        if (!int.TryParse(SettingValueParser.ExpandSizeSuffixToBytes(value), CultureInfo.InvariantCulture, out int bytes))
            return SettingValueParser.ExpectedSizeFormat;
        setter(options, bytes);
        return null;
    };
}
