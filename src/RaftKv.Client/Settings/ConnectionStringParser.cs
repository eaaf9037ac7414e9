namespace RaftKv.Client.Settings;

/// <summary>
/// Parses a connection string: <c>etcd://user:password@host1:2379,host2:2379?tls=true&amp;RequestTimeout=00:00:05</c>. Separator characters in names
/// and values must be percent-encoded.
/// </summary>
internal static class ConnectionStringParser
{
    private const string ConnectionStringPrefix = "etcd://";
    private const string TlsOptionName = "tls";

    private const string RedactedOptionMessage = "An option after the '?' is unknown or invalid. It is not shown, as it may be part of a password. "
        + "Percent-encode the special characters of a password, as in %3F for '?' and %26 for '&'.";

    /// <summary>
    /// If <c>EndPoints</c> is a connection string, returns a copy of the options with its settings. Otherwise returns the options unchanged.
    /// </summary>
    /// <exception cref="RaftKvException">The connection string has an unknown option or an invalid value.</exception>
    public static RaftKvClientOptions ExpandConnectionString(RaftKvClientOptions options)
    {
        string text = options.EndPoints.Trim();
        if (!text.StartsWith(ConnectionStringPrefix, StringComparison.OrdinalIgnoreCase))
            return options;
        RaftKvClientOptions resolvedOptions = options.Copy();
        (string authority, string query) = SplitAt(
            text[ConnectionStringPrefix.Length..], text.IndexOf('?', StringComparison.Ordinal) - ConnectionStringPrefix.Length);
        if (authority.LastIndexOf('@') is >= 0 and var atSignIndex)
        {
            (string credentials, authority) = SplitAt(authority, atSignIndex);
            (string user, string password) = SplitAt(credentials, credentials.IndexOf(':', StringComparison.Ordinal));
            (resolvedOptions.User, resolvedOptions.Password) = (Uri.UnescapeDataString(user), Uri.UnescapeDataString(password));
        }
        string? endPointScheme = null;
        foreach (string setting in query.Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            (string name, string value) = SplitAt(setting, setting.IndexOf('=', StringComparison.Ordinal));
            (name, value) = (Uri.UnescapeDataString(name), Uri.UnescapeDataString(value));
            if (name.Equals(TlsOptionName, StringComparison.OrdinalIgnoreCase))
                endPointScheme = (SettingValueParser.ParseBool(value) ?? throw InvalidOptionsError("'tls' after the '?' must be true or false."))
                    ? "https://"
                    : "http://";
            else if (ClientOptionBinder.SetOrGetError(resolvedOptions, name, value) is { } error)
                throw InvalidOptionsError(MayContainPassword(query) ? RedactedOptionMessage : $"'{name}' after the '?' {error}");
        }
        resolvedOptions.EndPoints = string.Join(',', authority.TrimEnd('/').Split(',').Select(endPoint => endPointScheme + endPoint.Trim()));
        return resolvedOptions;
    }

    private static bool MayContainPassword(string query) =>
        query.Contains('@', StringComparison.Ordinal) || query.Contains("Password=", StringComparison.OrdinalIgnoreCase);

    // Splits a text around the character at an index. With a negative index, the whole text is the first part.
    private static (string Before, string After) SplitAt(string text, int index) => index < 0 ? (text, "") : (text[..index], text[(index + 1)..]);

    private static RaftKvException InvalidOptionsError(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}
