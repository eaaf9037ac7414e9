using Microsoft.Extensions.Logging;

namespace RaftKv.Client;

/// <summary>Where a client finds its cluster, and how it behaves.</summary>
public sealed class RaftKvClientOptions
{
    /// <summary>The members, separated by commas: all of them, so that the loss of one does not matter.</summary>
    /// <value>
    /// <c>http://host:port</c> or <c>https://host:port</c>; without a scheme <c>http</c>, or <c>https</c> if a file for TLS is given; without a port
    /// 2379. Default <c>127.0.0.1:2379</c>.
    /// </value>
    /// <remarks>
    /// Or a connection string, whose parts count before the other options:
    /// <c>etcd://user:password@host1:2379,host2:2379?tls=true&amp;RequestTimeout=00:00:05</c>. After the <c>?</c> each option may be set by its name.
    /// </remarks>
    public string EndPoints { get; set; } = "127.0.0.1:2379";

    /// <summary>The user that the client acts for, where the cluster asks for one.</summary>
    /// <value>Default null: nobody, or whom the certificate names.</value>
    public string? User { get; set; }

    /// <summary>The user's password.</summary>
    public string? Password { get; set; }

    /// <summary>A file with the certificates, in PEM, that vouch for the servers'.</summary>
    /// <value>Default null: those that the system trusts. It is read for each new connection, so it may be replaced at any time.</value>
    public string? TrustedCaFile { get; set; }

    /// <summary>The client's certificate and its intermediates, in PEM, for servers that ask for one; needs <see cref="KeyFile"/>.</summary>
    /// <value>Default null. It is read for each new connection, so it may be replaced at any time.</value>
    public string? CertificateFile { get; set; }

    /// <summary>A file with the key to <see cref="CertificateFile"/>, in PEM.</summary>
    public string? KeyFile { get; set; }

    /// <summary>How long a request may take, with all attempts.</summary>
    /// <value>
    /// Default 10 s; above 0. Too short: requests fail during an election. A write that is under way when it is over may still happen, and says so.
    /// </value>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How long one endpoint may take to accept a connection before another one is tried.</summary>
    /// <value>Default 2 s; above 0.</value>
    public TimeSpan ConnectTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>How long a connection with open requests may be silent before the server is asked whether it is there.</summary>
    /// <value>It has as long to answer. Default 10 s; at least 1 s. etcd closes connections of clients that ask more often than every 5 s.</value>
    /// <remarks>A machine that acknowledges nothing, not even the probes of TCP, is given up after half of this, and 2 s at least.</remarks>
    public TimeSpan KeepAliveInterval { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>The largest answer that is accepted.</summary>
    /// <value>Bytes; default 256 MiB. What is larger fails with <see cref="RaftKvError.AnswerTooLarge"/>.</value>
    public int AnswerBytesMax { get; set; } = 256 * 1024 * 1024;

    /// <summary>How much is kept for a watch whose consumer does not keep up. Beyond that the server is asked again once he has caught up.</summary>
    /// <value>Bytes of keys and values for each watch; default 4 MiB. One answer of the server may go beyond it.</value>
    public int WatchBufferBytes { get; set; } = 4 * 1024 * 1024;

    /// <summary>Where the client tells which endpoints do not answer. docs/operating/metrics.md lists the events.</summary>
    /// <value>Default null: nowhere. <see cref="ClientExtensions.AddRaftKvClient"/> sets the application's.</value>
    public ILoggerFactory? LoggerFactory { get; set; }

    internal RaftKvClientOptions Copy() => (RaftKvClientOptions)MemberwiseClone();

    internal IEnumerable<string> Mistakes()
    {
        if ((CertificateFile is null) != (KeyFile is null))
            yield return "CertificateFile and KeyFile must be given together.";
        if ((User is null) != (Password is null))
            yield return "User and Password must be given together.";
        foreach (string? file in (string?[])[TrustedCaFile, CertificateFile, KeyFile])
        {
            if (file is not null && !File.Exists(file))
                yield return $"The file '{file}' does not exist.";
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

    /// <summary>The endpoints' addresses.</summary>
    /// <exception cref="RaftKvException">The options are wrong; the message has one sentence for each mistake.</exception>
    internal IReadOnlyList<Uri> Check()
    {
        List<string> mistakes = [.. Mistakes()];
        List<Uri> addresses = [];
        string scheme = TrustedCaFile is null && CertificateFile is null ? "http" : "https";
        foreach (string part in EndPoints.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            string whole = part.Contains("://", StringComparison.Ordinal) ? part : $"{scheme}://{part}";
            if (!Uri.TryCreate(whole, UriKind.Absolute, out Uri? address) || address.Scheme is not ("http" or "https")
                || address.Host.Length == 0 || address.PathAndQuery != "/" || address.UserInfo.Length > 0 || IsMisread(whole, address))
                mistakes.Add(
                    $"The endpoint '{part[(part.LastIndexOf('@') + 1)..]}' is none; write host:port, http://host:port or https://host:port.");
            else
                addresses.Add(HasPort(whole) ? address : new UriBuilder(address) { Port = 2379 }.Uri);
        }
        if (addresses.Count == 0 && mistakes.Count == 0)
            mistakes.Add("EndPoints names no endpoint; write host:port of each member, separated by commas.");
        return mistakes.Count == 0
            ? addresses
            : throw new RaftKvException(string.Join(' ', mistakes), WriteOutcome.NotApplied) { Error = RaftKvError.InvalidOptions };
    }

    // Uri takes a port that stands alone, such as 2379, for the IP address 0.0.9.75.
    private static bool IsMisread(string whole, Uri address) =>
        address.HostNameType == UriHostNameType.IPv4 && !AddressText.IsHost(whole[(address.Scheme.Length + 3)..].Split(':', '/')[0]);

    // An address says 80 for none and for 80.
    private static bool HasPort(string whole)
    {
        string address = whole.TrimEnd('/');
        string before = address.TrimEnd('0', '1', '2', '3', '4', '5', '6', '7', '8', '9');
        return before.Length < address.Length && before.EndsWith(':');
    }
}
