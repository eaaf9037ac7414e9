using System.Net;
using System.Net.Sockets;
using System.Text;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Network;

/// <summary>
/// Hosts on one switch, with the kernel's TCP and the system's resolver. Each host and the switch has namespaces of its own, with no way out.
/// Nothing is added to the machine, so any number of networks may exist at a time, all with the same addresses and ports. Thread-safe.
/// </summary>
/// <remarks>It needs root on Linux, iproute2, nftables and util-linux. Elsewhere <see cref="Create"/> skips the test.</remarks>
internal sealed class TestNetwork : IDisposable
{
    // The test's own place in the network.
    private const int OwnNumber = 254;

    // The file of names keeps its length, so that nobody finds it empty while it is written.
    private const int NamesBytes = 64 * 1024;

    private readonly Lock _lock = new();
    private readonly Namespaces _switch;
    private readonly TemporaryFolder _folder = new();
    private readonly List<TestHost> _hosts = [];
    private readonly Dictionary<string, IPAddress[]> _names = [];
    private int _lastNumber;

    private TestNetwork(Namespaces own)
    {
        _switch = own;
        Http = new HttpClient(NewHandler());
        File.WriteAllText(Path.Combine(Folder, "nsswitch.conf"), "passwd: files\ngroup: files\nhosts: files\n");
        File.WriteAllText(Path.Combine(Folder, "resolv.conf"), "");
        WriteNames();
    }

    /// <summary>Reaches every host whose link is up, by name or address, whatever is dropped between hosts. Each request connects anew.</summary>
    public HttpClient Http { get; }

    /// <summary>A folder that all hosts see and that goes with the network.</summary>
    public string Folder => _folder.Path;

    /// <summary>Where the hosts reach the test itself.</summary>
    public static IPAddress OwnAddress => AddressOf(OwnNumber);

    /// <summary>Makes a network without hosts; skips the test where that cannot be done.</summary>
    public static TestNetwork Create()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "Only root on Linux can make network namespaces.");
        foreach (string program in (string[])["ip", "nft", "nsenter"])
            Namespaces.Require(program);
        Namespaces own = Namespaces.Create();
        string? refusal = own.TryRun($$"""
            ip link add name switch address 02:00:00:00:00:{{OwnNumber:x2}} type bridge mcast_snooping 0
            ip link add name spare type veth peer name spare2
            ip address add {{AddressOf(OwnNumber)}}/24 dev switch
            ip address add {{AddressV6Of(OwnNumber)}}/64 dev switch nodad
            ip link set dev switch up
            nft 'add table bridge faults; add chain bridge faults drops { type filter hook forward priority 0; }'
            """);
        if (refusal is not null)
            own.Dispose();
        Assert.SkipWhen(refusal is not null, $"This system has no bridges, virtual links, IPv6 or packet filter: {refusal}");
        return new TestNetwork(own);
    }

    /// <summary>Adds a host at an address that nobody has had. All hosts resolve its name to its IPv4 address.</summary>
    public TestHost AddHost(string name)
    {
        int number = NextNumber();
        TestHost host = new(this, _switch, name, number);
        lock (_lock)
            _hosts.Add(host);
        host.Attach();
        return host;
    }

    /// <summary>Lets a name resolve to these addresses from now on, on all hosts; to none for an unknown name.</summary>
    public void SetName(string name, params IEnumerable<IPAddress> addresses)
    {
        lock (_lock)
        {
            _names[name] = [.. addresses];
            WriteNames();
        }
    }

    /// <summary>Drops what one host sends to another, without a word to either.</summary>
    public void Drop(TestHost from, TestHost to) => _switch.Run(DropRule($"iifname {from.Port} oifname {to.Port}"));

    /// <summary>Drops what goes between these hosts and all others, those that come later too, without a word to anybody.</summary>
    public void Partition(params TestHost[] side)
    {
        string ports = $"{{ {string.Join(", ", side.Select(host => host.Port))} }}";
        _switch.Run($"{DropRule($"iifname {ports} oifname != {ports}")}\n{DropRule($"iifname != {ports} oifname {ports}")}");
    }

    /// <summary>Drops nothing any more.</summary>
    public void Heal() => _switch.Run("nft flush chain bridge faults drops");

    /// <summary>Connects from the test to a host, by name or address.</summary>
    public async Task<Socket> ConnectAsync(string host, int port, CancellationToken cancellationToken = default)
    {
        IPAddress? address = IPAddress.TryParse(host, out IPAddress? given) ? given : null;
        lock (_lock)
            address ??= _names.GetValueOrDefault(host)?.FirstOrDefault() ?? throw new SocketException((int)SocketError.HostNotFound);
        Socket socket = _switch.OpenSocket();
        try
        {
            await socket.ConnectAsync(new IPEndPoint(address.MapToIPv6(), port), cancellationToken);
            socket.NoDelay = true;
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Listens at <see cref="OwnAddress"/>.</summary>
    public Socket Listen(int port)
    {
        Socket socket = _switch.OpenSocket();
        socket.Bind(new IPEndPoint(OwnAddress.MapToIPv6(), port));
        socket.Listen();
        return socket;
    }

    /// <summary>A handler as that of <see cref="Http"/>, for clients with other settings.</summary>
    public SocketsHttpHandler NewHandler() => new()
    {
        UseProxy = false,
        PooledConnectionLifetime = TimeSpan.Zero,
        ConnectCallback = async (context, token) =>
            new NetworkStream(await ConnectAsync(context.DnsEndPoint.Host, context.DnsEndPoint.Port, token), ownsSocket: true),
    };

    /// <summary>Ends all processes. What they wrote goes to the output of the test.</summary>
    public void Dispose()
    {
        Http.Dispose();
        foreach (TestHost host in _hosts)
            host.Dispose();
        _switch.Dispose();
        _folder.Dispose();
    }

    // Both ranges are reserved for examples.
    internal static IPAddress AddressOf(int number) => IPAddress.Parse($"192.0.2.{number}");

    internal static IPAddress AddressV6Of(int number) => IPAddress.Parse($"2001:db8::{number}");

    internal int NextNumber()
    {
        int number = Interlocked.Increment(ref _lastNumber);
        Assert.True(number < OwnNumber, "The network has no address left.");
        return number;
    }

    // Neighbours still find each other, or the sender's kernel would report that the host is gone.
    private static string DropRule(string which) => $"nft 'add rule bridge faults drops {which} meta l4proto {{ tcp, udp }} drop'";

    // Hosts have the file mounted, so it cannot be replaced by another.
    private void WriteNames()
    {
        IEnumerable<string> lines = _names.SelectMany(name => name.Value.Select(address => $"{address} {name.Key}\n"));
        using FileStream file = new(Path.Combine(Folder, "hosts"), FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        file.Write(Encoding.ASCII.GetBytes($"127.0.0.1 localhost\n::1 localhost\n{string.Concat(lines)}".PadRight(NamesBytes, '\n')));
    }
}
