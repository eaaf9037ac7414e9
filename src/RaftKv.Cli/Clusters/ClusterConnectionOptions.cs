using System.Collections;
using System.CommandLine;
using System.Net;
using RaftKv.Cli.Tools;
using RaftKv.Etcd.Clients;
using RaftKv.Node;
using RaftKv.Node.Transport;
using Command = System.CommandLine.Command;

namespace RaftKv.Cli.Clusters;

/// <summary>
/// The options that locate a running cluster: --peers for an application, or --endpoints for servers. Each option falls back to an environment
/// variable, such as RAFTKV_CLUSTER_ID.
/// </summary>
internal sealed class ClusterConnectionOptions
{
    private readonly IDictionary _environmentVariables;
    private readonly ServerConnectionOptions _serverOptions;
    private readonly Option<string> _formatOption = CommandOutputWriter.CreateFormatOption();

    private readonly Option<string?> _peersOption = new("--peers")
    {
        Description = "applications: members' peer addresses (host:port, or the URL of an HTTP port), separated by commas; one is enough",
    };

    private readonly Option<string?> _clusterIdOption = new("--cluster-id") { Description = "applications: their ClusterId, if they set one" };
    private readonly Option<string?> _secretFileOption = new("--secret-file") { Description = "applications: a file with their SharedSecret" };
    private readonly Option<string?> _secretOption = new("--secret")
    {
        Description = "applications: the SharedSecret as text; other users can see it, so prefer RAFTKV_SECRET",
    };

    public ClusterConnectionOptions(IDictionary environmentVariables)
    {
        _environmentVariables = environmentVariables;
        _serverOptions = new ServerConnectionOptions(environmentVariables);
    }

    /// <summary>A command's action on a cluster. It receives the command line and the output format, and returns the exit code.</summary>
    public delegate Task<int> ClusterActionWithExitCode(
        IClusterAdmin cluster, ParseResult parsed, string format, CancellationToken cancellationToken);

    /// <summary>A command's action that succeeds unless it throws.</summary>
    public delegate Task ClusterAction(IClusterAdmin cluster, ParseResult parsed, string format, CancellationToken cancellationToken);

    /// <summary>Adds these options, the output format option and an action to a command.</summary>
    public Command AddOptionsAndAction(Command command, ClusterAction action) => AddOptionsAndExitCodeAction(
        command, async (cluster, parsed, format, cancellationToken) =>
    {
        await action(cluster, parsed, format, cancellationToken).ConfigureAwait(false);
        return 0;
    });

    /// <inheritdoc cref="AddOptionsAndAction"/>
    public Command AddOptionsAndExitCodeAction(Command command, ClusterActionWithExitCode action)
    {
        foreach (Option option in (Option[])[_formatOption, _peersOption, _clusterIdOption, _secretFileOption, _secretOption])
            command.Options.Add(option);
        _serverOptions.AddTo(command);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            await using IClusterAdmin cluster = Connect(parsed);
            return await action(cluster, parsed, parsed.GetValue(_formatOption)!, cancellationToken).ConfigureAwait(false);
        });
        return command;
    }

    private IClusterAdmin Connect(ParseResult parsed)
    {
        if (_serverOptions.HasEndpoints(parsed) && parsed.GetValue(_peersOption) is not null)
            throw new IOException("Give --peers for an application or --endpoints for servers, not both.");
        if (_serverOptions.HasEndpoints(parsed) || ReadOptionOrEnvironment(parsed, _peersOption) is not { } peers)
            return new EtcdApiClusterAdmin(_serverOptions.ReadUrls(parsed), _serverOptions.ReadCredentials(parsed));
        string[] peerList = peers.Split([',', ';'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        EndPoint[] addresses = [.. peerList.Select(ParseAddress)];
        string clusterId = ReadOptionOrEnvironment(parsed, _clusterIdOption)
            ?? ReadEnvironmentVariable("RaftKv__ClusterId") ?? new KeyValueStoreOptions().ClusterId;
        OperatorAccess access = new()
        {
            ClusterId = clusterId,
            // All members of a cluster use the same transport, so one URL selects HTTP for all.
            Connections = peerList.Any(peer => ParseHttpUrlOrNull(peer) is not null) ? new HttpPortConnectionProvider(clusterId) : null,
            SharedSecret = ReadSecret(parsed),
            Certificates = LoadCertificates(_serverOptions.ReadCredentials(parsed)),
        };
        if (access is { SharedSecret: null, Certificates: null })
        {
            throw new IOException("No credentials were given. The members require the cluster's shared secret or a certificate: give RAFTKV_SECRET, "
                + "--secret-file, or --cert with --key and --cacert. A cluster that has neither a secret nor certificates cannot be administered "
                + "remotely.");
        }
        return addresses.Length > 0 ? new EmbeddedClusterAdmin(addresses, access) : throw new IOException("--peers is empty; write host:port.");
    }

    // The command line takes precedence over all environment variables. RaftKv__SharedSecret is the application's own setting: reading it last lets
    // the tool work in a shell in the application's container.
    private string? ReadSecret(ParseResult parsed) => parsed.GetValue(_secretOption) ?? ReadSecretFile(parsed.GetValue(_secretFileOption))
        ?? ReadEnvironmentVariableFor(_secretOption)
        ?? ReadSecretFile(ReadEnvironmentVariableFor(_secretFileOption)) ?? ReadEnvironmentVariable("RaftKv__SharedSecret");

    private static string? ReadSecretFile(string? file) => file is null ? null
        : File.ReadAllText(SecretFileValidator.RequireExists("--secret-file", file)) is var secret && secret.TrimEnd('\r', '\n').Length > 0 ? secret
        : throw new IOException($"{file} is empty, but must contain the members' SharedSecret.");

    private static PemCertificateSource? LoadCertificates(EtcdCredentials credentials) => credentials switch
    {
        { CertificateFile: null, TrustedRootsFile: null } => null,
        // Accept a certificate that names no cluster, because the members decide whether it must. One that names another cluster is still rejected.
        { CertificateFile: { } certificateFile, TrustedRootsFile: { } trustedRootsFile } => new(
            certificateFile, credentials.KeyFile ?? certificateFile, trustedRootsFile)
        {
            AcceptsUnnamed = true,
        },
        _ => throw new IOException("--cert and --cacert must be given together, because the members and the tool verify each other's certificates."),
    };

    // Accepts the syntax of both application settings, Peers and Members.
    private static EndPoint ParseAddress(string peer)
    {
        string hostAndPort = ParseHttpUrlOrNull(peer) is { } url
            ? FormattableString.Invariant($"{url.Host}:{url.Port}")
            : peer[(peer.IndexOf('=', StringComparison.Ordinal) + 1)..].Trim();
        return AddressParser.Parse(hostAndPort)
            ?? throw new IOException(
                $"'{peer[(peer.LastIndexOf('@') + 1)..]}' in --peers is not a valid member address; write host:port. For servers, use --endpoints.");
    }

    private static Uri? ParseHttpUrlOrNull(string peer) =>
        Uri.TryCreate(peer, UriKind.Absolute, out Uri? url) && url.Scheme is "http" or "https" ? url : null;

    private string? ReadOptionOrEnvironment(ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) ?? ReadEnvironmentVariableFor(option);

    private string? ReadEnvironmentVariableFor(Option option) => _serverOptions.ReadEnvironmentVariableFor(option);

    private string? ReadEnvironmentVariable(string name) => _environmentVariables[name] is string { Length: > 0 } value ? value : null;
}
