using System.Collections;
using System.CommandLine;
using RaftKv.Etcd.Clients;

namespace RaftKv.Cli.Clusters;

/// <summary>The options that locate running servers. They have the same names as in etcdctl.</summary>
internal sealed class ServerConnectionOptions(IDictionary variables)
{
    public const string SingleEndpointMessage = "--endpoints must name one member: the member whose data is copied.";

    private const string DefaultEndpoint = "127.0.0.1:2379";

    private readonly Option<string?> _endpoints = new("--endpoints")
    {
        Description = $"servers: the members' client URLs, separated by commas; default {DefaultEndpoint}",
    };

    private readonly Option<string?> _caFile = new("--cacert")
    {
        Description = "a file with the CA certificates that signed the members' certificates",
    };
    private readonly Option<string?> _certificate = new("--cert") { Description = "a file with the client certificate" };
    private readonly Option<string?> _key = new("--key") { Description = "a file with the client certificate's private key" };
    private readonly Option<string?> _user = new("--user") { Description = "servers: the user and password, as name:password" };

    /// <summary>Returns the value of an option's environment variable, such as RAFTKV_ENDPOINTS for --endpoints, or null if it is not set.</summary>
    public string? ReadVariableFor(Option option) =>
        variables[$"RAFTKV_{option.Name.TrimStart('-').Replace('-', '_').ToUpperInvariant()}"] is string { Length: > 0 } value ? value : null;

    public void AddTo(Command command)
    {
        foreach (Option option in (Option[])[_endpoints, _caFile, _certificate, _key, _user])
            command.Options.Add(option);
    }

    /// <summary>Whether the command line names servers.</summary>
    public bool HasEndpoints(ParseResult parsed) => parsed.GetValue(_endpoints) is not null;

    public EtcdCredentials Credentials(ParseResult parsed)
    {
        string[] user = (ReadOption(parsed, _user) ?? "").Split(':', 2);
        return new EtcdCredentials
        {
            TrustedRootsFile = ReadOption(parsed, _caFile),
            CertificateFile = ReadOption(parsed, _certificate),
            KeyFile = ReadOption(parsed, _key),
            User = user[0].Length > 0 ? user[0] : null,
            Password = user.Length > 1 ? user[1] : "",
        };
    }

    /// <summary>Returns the given endpoints as URLs, adding a scheme where it is missing.</summary>
    public string[] Urls(ParseResult parsed)
    {
        string scheme = Credentials(parsed) is { TrustedRootsFile: null, CertificateFile: null } ? "http" : "https";
        string[] urls =
        [
            .. (ReadOption(parsed, _endpoints) ?? DefaultEndpoint).Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .Select(endpoint => endpoint.Contains("://", StringComparison.Ordinal) ? endpoint : $"{scheme}://{endpoint}"),
        ];
        // The URLs appear in the output. A password in a URL is not used; it belongs in --user.
        urls = [.. urls.Select(UrlRedactor.RedactUrl)];
        return urls.Length > 0 && urls.All(url => Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https")
            ? urls
            : throw new IOException("--endpoints takes host:port, http://host:port or https://host:port, separated by commas.");
    }

    /// <summary>Connects to each given endpoint.</summary>
    public IReadOnlyList<EtcdConnection> Connect(ParseResult parsed) => [.. Urls(parsed).Select(url => new EtcdConnection(url, Credentials(parsed)))];

    /// <summary>Connects to the given endpoint. Fails if there are several.</summary>
    public EtcdConnection ConnectToOne(ParseResult parsed) =>
        Urls(parsed) is [var url] ? new EtcdConnection(url, Credentials(parsed)) : throw new IOException(SingleEndpointMessage);

    private string? ReadOption(ParseResult parsed, Option<string?> option) => parsed.GetValue(option) ?? ReadVariableFor(option);
}
