using System.Collections;
using System.CommandLine;
using RaftKv.Etcd.Clients;

namespace RaftKv.Cli.Clusters;

/// <summary>The options that locate running servers. They have the same names as in etcdctl.</summary>
internal sealed class ServerConnectionOptions(IDictionary environmentVariables)
{
    public const string OneEndpointRequiredMessage = "--endpoints must name one member: the member whose data is copied.";

    private const string DefaultEndpoint = "127.0.0.1:2379";

    private readonly Option<string?> _endpointsOption = new("--endpoints")
    {
        Description = $"servers: the members' client URLs, separated by commas; default {DefaultEndpoint}",
    };

    private readonly Option<string?> _caFileOption = new("--cacert")
    {
        Description = "a file with the CA certificates that signed the members' certificates",
    };
    private readonly Option<string?> _certificateOption = new("--cert") { Description = "a file with the client certificate" };
    private readonly Option<string?> _keyOption = new("--key") { Description = "a file with the client certificate's private key" };
    private readonly Option<string?> _userOption = new("--user") { Description = "servers: the user and password, as name:password" };

    /// <summary>Returns the value of an option's environment variable, such as RAFTKV_ENDPOINTS for --endpoints, or null if it is not set.</summary>
    public string? ReadEnvironmentVariableFor(Option option) =>
        environmentVariables[VariableNameOf(option)] is string { Length: > 0 } value ? value : null;

    public void AddTo(Command command)
    {
        foreach (Option option in (Option[])[_endpointsOption, _caFileOption, _certificateOption, _keyOption, _userOption])
            command.Options.Add(option);
    }

    /// <summary>Whether the command line names servers.</summary>
    public bool HasEndpoints(ParseResult parsed) => parsed.GetValue(_endpointsOption) is not null;

    public EtcdCredentials ReadCredentials(ParseResult parsed)
    {
        string[] userAndPassword = (ReadOptionOrEnvironment(parsed, _userOption) ?? "").Split(':', 2);
        return new EtcdCredentials
        {
            TrustedRootsFile = ReadOptionOrEnvironment(parsed, _caFileOption),
            CertificateFile = ReadOptionOrEnvironment(parsed, _certificateOption),
            KeyFile = ReadOptionOrEnvironment(parsed, _keyOption),
            User = userAndPassword[0].Length > 0 ? userAndPassword[0] : null,
            Password = userAndPassword.Length > 1 ? userAndPassword[1] : "",
        };
    }

    /// <summary>Returns the given endpoints as URLs, adding a scheme where it is missing.</summary>
    public string[] ReadUrls(ParseResult parsed)
    {
        string[] urls =
        [
            .. (ReadOptionOrEnvironment(parsed, _endpointsOption) ?? DefaultEndpoint).Split(
                ',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
                .Select(endpoint => endpoint.Contains("://", StringComparison.Ordinal) ? endpoint : $"{ChooseScheme(parsed)}://{endpoint}"),
        ];
        // The URLs appear in the output. A password in a URL is not used; it belongs in --user.
        urls = [.. urls.Select(UrlRedactor.RedactUrl)];
        return urls.Length > 0 && urls.All(url => Uri.TryCreate(url, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https")
            ? urls
            : throw new IOException("--endpoints takes host:port, http://host:port or https://host:port, separated by commas.");
    }

    /// <summary>Connects to each given endpoint.</summary>
    public IReadOnlyList<EtcdConnection> ConnectToEachEndpoint(ParseResult parsed) =>
        [.. ReadUrls(parsed).Select(url => new EtcdConnection(url, ReadCredentials(parsed)))];

    /// <summary>Connects to the given endpoint. Fails if there are several.</summary>
    public EtcdConnection ConnectToSingleEndpoint(ParseResult parsed) =>
        ReadUrls(parsed) is [var url] ? new EtcdConnection(url, ReadCredentials(parsed)) : throw new IOException(OneEndpointRequiredMessage);

    private static string VariableNameOf(Option option) => $"RAFTKV_{option.Name.TrimStart('-').Replace('-', '_').ToUpperInvariant()}";

    private string ChooseScheme(ParseResult parsed)
    {
        EtcdCredentials credentials = ReadCredentials(parsed);
        if (credentials is not { TrustedRootsFile: null, CertificateFile: null })
            return "https";
        return credentials.User is not null
            && Array.Find([VariableNameOf(_caFileOption), VariableNameOf(_certificateOption)], environmentVariables.Contains) is { } blankVariable
            ? throw new IOException(
                $"{blankVariable} is empty, so the password would be sent without TLS. Set it, or write the endpoints with https:// or http://.")
            : "http";
    }

    private string? ReadOptionOrEnvironment(ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) ?? ReadEnvironmentVariableFor(option);
}
