using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Tests.Transport;

/// <summary>Source: <see cref="MemberAccessValidator"/>; docs/operating/security.md, "Credentials of members".</summary>
public sealed class MemberAccessTests
{
    private const int OpenAccessEvent = 28;
    private const string Secret = "5f0c9d2e7b8a41c3a6e1d4b7f2093c58";
    private const string FromReadme = "a secret of 16 characters or more";

    private static readonly IPEndPoint Local = new(IPAddress.Loopback, 0);

    // No machine has this address, so a node that is not refused cannot listen there either.
    private static readonly IPEndPoint Remote = IPEndPoint.Parse("192.0.2.1:7001");

    public static TheoryData<string> OpenSettings => ["Listen", "AlsoListen", "AlsoListen with Peers", "ListenSocket", "Connections", "Peers"];

    [Theory]
    [InlineData("Listen")]
    [InlineData("AlsoListen")]
    [InlineData("Connections")]
    public async Task A_node_or_host_without_credentials_is_refused_before_it_creates_a_file(string setting)
    {
        using TemporaryFolder folder = new();
        RaftNodeOptions options = Options(setting, directory: Path.Combine(folder.Path, "data"));

        RaftKvException[] errors =
        [
            await Assert.ThrowsAsync<RaftKvException>(() => RaftNode.StartAsync(options, static _ => new ListMachine())),
            await Assert.ThrowsAsync<RaftKvException>(() => NodeHost.OpenAsync(options)),
        ];

        Assert.All(errors, static error => Assert.Equal(RaftKvError.InvalidOptions, error.Error));
        Assert.Empty(Directory.GetFileSystemEntries(folder.Path));
    }

    [Theory, MemberData(nameof(OpenSettings))]
    public void The_refusal_names_the_setting_and_the_remedies(string setting)
    {
        Assert.Matches(
            $"^{setting.Split(' ')[0]} .*set SharedSecret or certificates.*openssl rand.*AllowsUnauthenticatedMembers",
            Assert.Single(Options(setting).FindMistakes()));
    }

    [Theory, MemberData(nameof(OpenSettings))]
    public void A_secret_or_certificates_or_the_option_allows_other_machines(string setting)
    {
        RaftNodeOptions allowed = Options(setting);
        allowed.AllowsUnauthenticatedMembers = true;

        Assert.Empty(Options(setting, Secret).FindMistakes());
        Assert.Empty(Options(setting, FromReadme, certificates: new Source()).FindMistakes());
        Assert.Empty(allowed.FindMistakes());
    }

    [Theory]
    [InlineData("127.0.0.2")]
    [InlineData("::1")]
    public void Loopback_needs_no_credentials(string address)
    {
        IPEndPoint endPoint = new(IPAddress.Parse(address), 7001);

        Assert.Empty(new RaftNodeOptions { DataDirectory = "data", Listen = endPoint, AlsoListen = [Local] }.FindMistakes());
        Assert.Empty(new RaftNodeOptions { DataDirectory = "data", Listen = endPoint, SharedSecret = FromReadme }.FindMistakes());
    }

    [Theory]
    [InlineData(FromReadme)]
    [InlineData(FromReadme + "\n")]
    [InlineData("${RAFTKV_SHARED_SECRET}")]
    [InlineData("\"${RAFTKV_SHARED_SECRET:-}\"")]
    [InlineData("shop-${RAFTKV_SHARED_SECRET}")]
    [InlineData("$(RAFTKV_SHARED_SECRET)")]
    [InlineData("$RAFTKV_SHARED_SECRET_2")]
    [InlineData("$env:RAFTKV_SHARED_SECRET")]
    [InlineData("`openssl rand -hex 32`")]
    [InlineData("@Microsoft.KeyVault(VaultName=shop;SecretName=raftkv)")]
    [InlineData("{{ .Values.secret }}")]
    [InlineData("<your shared secret>")]
    [InlineData("change-me-in-production")]
    [InlineData("xxxxxxxxxxxxxxxx")]
    [InlineData("                ")]
    public void A_placeholder_counts_as_no_secret_also_as_the_previous_one(string placeholder)
    {
        string current = Assert.Single(Options("Listen", placeholder).FindMistakes());
        string previous = Assert.Single(Options("Peers", Secret, placeholder).FindMistakes());

        Assert.StartsWith("SharedSecret looks like a placeholder", current, StringComparison.Ordinal);
        Assert.Matches("^PreviousSharedSecret looks like a placeholder.*AllowsUnauthenticatedMembers", previous);
    }

    [Theory]
    [InlineData("q0Zr$7{Lm}9+vT2/8bWcE4hN")]
    [InlineData("$q0Zr7Lm9vT28bWcE4hN")]
    [InlineData("correct horse battery staple")]
    public void Other_secrets_are_not_taken_for_placeholders(string secret) => Assert.Empty(Options("Listen", secret).FindMistakes());

    [Fact]
    public void An_empty_secret_gets_one_error() =>
        Assert.StartsWith("SharedSecret must have 16", Assert.Single(Options("Listen", "").FindMistakes()), StringComparison.Ordinal);

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public void Certificates_that_trust_anybody_or_accept_plain_connections_are_no_credentials(bool trustsAnybody, bool requiresTls) => Assert.Single(
        Options("Listen", certificates: new Source { TrustsAnybody = trustsAnybody, RequiresTls = requiresTls }).FindMistakes());

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_custom_transport_is_refused_with_credentials_that_it_would_ignore(bool hasSecret)
    {
        RaftNodeOptions options = new()
        {
            DataDirectory = "data", OpenTransport = static _ => StandaloneTransport.Instance,
            SharedSecret = hasSecret ? Secret : null, Certificates = hasSecret ? null : new Source(),
        };

        Assert.Matches("^OpenTransport cannot be combined with SharedSecret.*Connections", Assert.Single(options.FindMistakes()));
    }

    [Theory]
    [InlineData(null, 1)]
    [InlineData(Secret, 0)]
    public async Task The_option_is_logged_only_while_it_leaves_access_open(string? secret, int warnings)
    {
        LineLogger log = new();

        await using NodeHost host = await NodeHost.OpenAsync(new RaftNodeOptions
        {
            Storage = new MemoryDirectory(), Connections = new IdleProvider(), SharedSecret = secret, AllowsUnauthenticatedMembers = true,
            LoggerFactory = log,
        });

        Assert.Equal(warnings, log.LinesOf(OpenAccessEvent).Length);
    }

    [Fact]
    public async Task A_node_with_Members_and_a_secret_rejects_a_connection_without_TLS()
    {
        Requires.Tls();
        await using RaftNode node = await RaftNode.StartAsync(
            new RaftNodeOptions { Storage = new MemoryDirectory(), Listen = Local, SharedSecret = Secret }, static _ => new ListMachine());
        using Socket plain = await Loopback.ConnectAsync(node.ListenEndPoint!);

        await plain.SendAsync((byte[])[.. "RKS1"u8, .. new byte[32]]);
        plain.Shutdown(SocketShutdown.Send);

        Assert.Contains("it does not speak TLS", Encoding.UTF8.GetString(await Loopback.ReadToEndAsync(plain)), StringComparison.Ordinal);
    }

    private static RaftNodeOptions Options(
        string setting, string? secret = null, string? previous = null, ICertificateSource? certificates = null, string directory = "data") => new()
    {
        DataDirectory = directory,
        Listen = setting switch { "Listen" => Remote, "AlsoListen" or "AlsoListen with Peers" => Local, _ => null },
        AlsoListen = setting.StartsWith("AlsoListen", StringComparison.Ordinal) ? [Remote] : [],
        // It is not bound, so it would listen on all interfaces.
        ListenSocket = setting == "ListenSocket" ? new Socket(SocketType.Stream, ProtocolType.Tcp) : null,
        Connections = setting == "Connections" ? new IdleProvider() : null,
        Peers = setting switch { "Peers" => $"{Remote}", "AlsoListen with Peers" => "127.0.0.1:7001", _ => null },
        SharedSecret = secret,
        PreviousSharedSecret = previous,
        Certificates = certificates,
    };

    private sealed class Source : ICertificateSource
    {
        public bool TrustsAnybody { get; init; }

        public bool RequiresTls { get; init; } = true;

        public TransportCertificates Current() => throw new InvalidOperationException("Validation needs no certificate.");

        public bool RequiresTlsAt(EndPoint listener) => RequiresTls;
    }

    private sealed class IdleProvider : IConnectionProvider
    {
        public ValueTask<MemberConnection> DialAsync(EndPoint address, CancellationToken cancellationToken) => AcceptAsync(cancellationToken);

        public ValueTask<MemberConnection> AcceptAsync(CancellationToken cancellationToken) =>
            new(new TaskCompletionSource<MemberConnection>().Task.WaitAsync(cancellationToken));
    }
}
