using Microsoft.Extensions.Logging;

namespace RaftKv.Client;

/// <summary>The settings of a <see cref="RaftKvClient"/>.</summary>
public sealed class RaftKvClientOptions
{
    /// <summary>The members' addresses, separated by commas. List all members, so that the client can fail over.</summary>
    /// <value>
    /// <c>http://host:port</c> or <c>https://host:port</c>. The default scheme is <c>http</c>, or <c>https</c> if a TLS file is set. The default port
    /// is 2379. Default <c>127.0.0.1:2379</c>.
    /// </value>
    /// <remarks>
    /// You can also set a connection string, which overrides the other options:
    /// <c>etcd://user:password@host1:2379,host2:2379?tls=true&amp;RequestTimeout=00:00:05</c>. After the <c>?</c>, you can set any option by its
    /// name.
    /// </remarks>
    public string EndPoints { get; set; } = "127.0.0.1:2379";

    /// <summary>The user name, for a cluster that has authentication enabled.</summary>
    /// <value>Default null: the client is anonymous, or is the user named in its certificate.</value>
    public string? User { get; set; }

    /// <summary>The user's password.</summary>
    public string? Password { get; set; }

    /// <summary>A PEM file with the CA certificates that the servers' certificates are verified against.</summary>
    /// <value>Default null, for the system's trust store. The file is read for each new connection, so you can replace it at any time.</value>
    public string? TrustedCaFile { get; set; }

    /// <summary>A PEM file with the client's certificate and its intermediates, for mutual TLS. It requires <see cref="KeyFile"/>.</summary>
    /// <value>Default null. The file is read for each new connection, so you can replace it at any time.</value>
    public string? CertificateFile { get; set; }

    /// <summary>A PEM file with the private key of <see cref="CertificateFile"/>.</summary>
    public string? KeyFile { get; set; }

    /// <summary>How long a request may take, including retries.</summary>
    /// <value>
    /// Default 10 s; greater than 0. If it is too short, requests fail during a failover. A write that is in flight at the timeout fails with
    /// <see cref="WriteOutcome.Unknown"/>.
    /// </value>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long to wait for a connection to one endpoint before trying another.</summary>
    /// <value>Default 2 s; greater than 0.</value>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a connection with open requests may be idle before the client pings the server.</summary>
    /// <value>
    /// Default 10 s; at least 1 s. The server has the same time to respond. etcd disconnects clients that ping more often than every 5 s.
    /// </value>
    /// <remarks>
    /// If the server's machine does not even acknowledge TCP keep-alives, the connection is closed after half of this time, but at least 2 s.
    /// </remarks>
    public TimeSpan KeepAliveInterval { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>The maximum size of a response.</summary>
    /// <value>Bytes; default 256 MiB. A larger response fails with <see cref="RaftKvError.AnswerTooLarge"/>.</value>
    public int AnswerBytesMax { get; set; } = 256 * 1024 * 1024;

    /// <summary>
    /// How much is buffered for a watch with a slow consumer. When the buffer is full, the watch pauses until the consumer has caught up.
    /// </summary>
    /// <value>Bytes of keys and values per watch; default 4 MiB. A single response from the server can exceed it.</value>
    public int WatchBufferBytes { get; set; } = 4 * 1024 * 1024;

    /// <summary>The factory for the client's logger, which reports unreachable endpoints. docs/reference/metrics.md lists the events.</summary>
    /// <value>Default null, for no logging. <see cref="ClientExtensions.AddRaftKvClient"/> sets the application's factory.</value>
    public ILoggerFactory? LoggerFactory { get; set; }

    /// <summary>The operating system account that runs <c>raftkv</c>. Servers audit all key requests of a client that reports one.</summary>
    internal string? OperatorOsAccount { get; set; }

    /// <summary>The operation that all calls of this client are part of, for the servers' audit trail.</summary>
    internal string? CommandNameForAudit { get; set; }

    /// <summary>The configuration key of a TLS file that has an empty value, as an unset variable leaves it; otherwise null.</summary>
    internal string? BlankTlsSetting { get; set; }

    internal RaftKvClientOptions Copy() => (RaftKvClientOptions)MemberwiseClone();

    internal IEnumerable<string> GetValidationErrors()
    {
        if ((CertificateFile is null) != (KeyFile is null))
            yield return "CertificateFile and KeyFile must be given together.";
        if ((User is null) != (Password is null))
            yield return "User and Password must be given together.";
        (string, string?)[] files = [(nameof(TrustedCaFile), TrustedCaFile), (nameof(CertificateFile), CertificateFile), (nameof(KeyFile), KeyFile)];
        foreach ((string name, string? file) in files)
        {
            if (SecretFileValidator.FindError(name, file) is { } error)
                yield return error;
        }
        if (RequestTimeout <= TimeSpan.Zero || RequestTimeout > TimeSpan.FromDays(1))
            yield return $"RequestTimeout is {RequestTimeout}, but must be above 0 and at most a day.";
        if (ConnectTimeout <= TimeSpan.Zero)
            yield return $"ConnectTimeout is {ConnectTimeout}, but must be above 0.";
        if (KeepAliveInterval < TimeSpan.FromSeconds(1))
            yield return $"KeepAliveInterval is {KeepAliveInterval}, but must be at least 1 s.";
        if (AnswerBytesMax < 1)
            yield return $"AnswerBytesMax is {AnswerBytesMax}, but must be above 0.";
        if (WatchBufferBytes < 1)
            yield return $"WatchBufferBytes is {WatchBufferBytes}, but must be above 0.";
    }

    /// <summary>Validates the options, and returns the endpoints' addresses.</summary>
    /// <exception cref="RaftKvException">The options are wrong; the message has one sentence for each mistake.</exception>
    internal IReadOnlyList<Uri> ValidateAndGetAddresses()
    {
        List<string> errors = [.. GetValidationErrors()];
        List<Uri> addresses = [];
        string scheme = TrustedCaFile is null && CertificateFile is null ? "http" : "https";
        // Do not split before the last @, because a password may contain commas. Error messages show only the text after the @.
        int hostStart = EndPoints.LastIndexOf('@') + 1;
        IEnumerable<string> parts = EndPoints[hostStart..].Split(',').Select(
            (part, index) => (index == 0 ? EndPoints[..hostStart] + part : part).Trim());
        foreach (string part in parts.Where(part => part.Length > 0))
        {
            string url = part.Contains("://", StringComparison.Ordinal) ? part : $"{scheme}://{part}";
            if (!Uri.TryCreate(url, UriKind.Absolute, out Uri? address) || address.Scheme is not ("http" or "https")
                || address.Host.Length == 0 || address.PathAndQuery != "/" || address.UserInfo.Length > 0 || IsMisparsedAsIp(url, address))
                errors.Add(
                    $"The endpoint '{part[(part.LastIndexOf('@') + 1)..].Split('=')[0]}' is not a valid address. "
                    + "Write host:port, http://host:port or https://host:port.");
            else if (BlankTlsSetting is not null && User is not null && url != part && address.Scheme == "http")
                errors.Add(
                    $"{BlankTlsSetting} is empty, so the password would be sent to {part} without TLS. Set it, or write the endpoint with "
                    + "https:// or http://.");
            else
                addresses.Add(HasPort(url) ? address : new UriBuilder(address) { Port = 2379 }.Uri);
        }
        if (addresses.Count == 0 && errors.Count == 0)
            errors.Add("EndPoints is empty. Write host:port of each member, separated by commas.");
        return errors.Count == 0
            ? addresses
            : throw new RaftKvException(string.Join(' ', errors), WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
    }

    // Uri parses a bare port, such as 2379, as the IP address 0.0.9.75.
    private static bool IsMisparsedAsIp(string url, Uri address) =>
        address.HostNameType == UriHostNameType.IPv4 && !AddressParser.IsValidHost(url[(address.Scheme.Length + 3)..].Split(':', '/')[0]);

    // Inspects the text, because Uri.Port is 80 both for port 80 and for no port.
    private static bool HasPort(string url)
    {
        string address = url.TrimEnd('/');
        string withoutPort = address.TrimEnd('0', '1', '2', '3', '4', '5', '6', '7', '8', '9');
        return withoutPort.Length < address.Length && withoutPort.EndsWith(':');
    }
}
