namespace RaftKv.Client.Settings;

/// <summary>
/// Reads options from one line: <c>etcd://user:password@host1:2379,host2:2379?tls=true&amp;RequestTimeout=00:00:05</c>. Names and values are
/// percent-encoded where they contain one of the characters that part them.
/// </summary>
internal static class ConnectionText
{
    private const string Scheme = "etcd://";
    private const string Tls = "tls";

    /// <summary>The options with what such a line says, if the endpoints are one; else as they are.</summary>
    /// <exception cref="RaftKvException">It says something that there is not.</exception>
    public static RaftKvClientOptions Resolve(RaftKvClientOptions options)
    {
        string text = options.EndPoints.Trim();
        if (!text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
            return options;
        RaftKvClientOptions read = options.Copy();
        (string address, string query) = Part(text[Scheme.Length..], text.IndexOf('?', StringComparison.Ordinal) - Scheme.Length);
        if (address.LastIndexOf('@') is >= 0 and var at)
        {
            (string credentials, address) = Part(address, at);
            (string user, string password) = Part(credentials, credentials.IndexOf(':', StringComparison.Ordinal));
            (read.User, read.Password) = (Uri.UnescapeDataString(user), Uri.UnescapeDataString(password));
        }
        string? scheme = null;
        foreach (string setting in query.Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            (string name, string value) = Part(setting, setting.IndexOf('=', StringComparison.Ordinal));
            (name, value) = (Uri.UnescapeDataString(name), Uri.UnescapeDataString(value));
            if (name.Equals(Tls, StringComparison.OrdinalIgnoreCase))
                scheme = (ValueText.Switch(value) ?? throw Mistake("'tls' after the '?' must be true or false.")) ? "https://" : "http://";
            else if (OptionReader.Set(read, name, value) is { } mistake)
                throw Mistake($"'{name}' after the '?' {mistake}");
        }
        read.EndPoints = string.Join(',', address.TrimEnd('/').Split(',').Select(endPoint => scheme + endPoint.Trim()));
        return read;
    }

    // What follows the character at a place, and what comes before; all is before when there is none.
    private static (string Before, string After) Part(string text, int at) => at < 0 ? (text, "") : (text[..at], text[(at + 1)..]);

    private static RaftKvException Mistake(string message) => new(message, WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
}
