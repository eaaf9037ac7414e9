using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;

namespace RaftKv.Tests.Network;

/// <summary>A machine in a <see cref="TestNetwork"/>: a name, an address of each family, and processes. It shares the machine's files.</summary>
internal sealed class TestHost : IDisposable
{
    private readonly TestNetwork _network;
    private readonly Namespaces _switch;
    private readonly Namespaces _own = Namespaces.Create();
    private readonly ConcurrentQueue<HostProcess> _processes = [];
    private int _number;
    private int _isDisposed;

    internal TestHost(TestNetwork network, Namespaces @switch, string name, int number) =>
        (_network, _switch, Name, _number, Port) = (network, @switch, name, number, $"port{number}");

    public string Name { get; }

    public IPAddress Address => TestNetwork.AddressOf(_number);

    public IPAddress AddressV6 => TestNetwork.AddressV6Of(_number);

    /// <summary>The switch's end of its link.</summary>
    internal string Port { get; }

    /// <summary>Starts a program, whose arguments are in <see cref="ProcessStartInfo.ArgumentList"/>.</summary>
    public HostProcess Start(ProcessStartInfo program)
    {
        HostProcess process = new(Name, _own.Enter(program));
        _processes.Enqueue(process);
        return process;
    }

    /// <inheritdoc cref="Start(ProcessStartInfo)"/>
    public HostProcess Start(string program, params IEnumerable<string> arguments) => Start(new ProcessStartInfo(program, arguments));

    /// <summary>Runs lines of the shell on it, which must succeed.</summary>
    public void Run(string script) => _own.Run(script);

    /// <summary>Takes its link down. Its connections stay as they are, on both sides.</summary>
    public void Unplug() => _switch.Run($"ip link set dev {Port} down");

    /// <summary>Brings its link up again.</summary>
    public void Plug() => _switch.Run($"ip link set dev {Port} up");

    /// <summary>Gives it addresses that nobody has had, in place of its own, and lets its name follow. Its processes go on.</summary>
    public void Move()
    {
        _number = _network.NextNumber();
        _own.Run($"ip address flush dev eth0 scope global\n{AddAddresses()}");
        _network.SetName(Name, Address);
    }

    /// <summary>Slows down what is sent to it. What would have to wait for more than a fifth of a second is dropped.</summary>
    public void LimitRate(int bytesPerSecond) => LimitRate(_switch, Port, bytesPerSecond, queue: null);

    /// <summary>Slows down what it sends, as <see cref="LimitRate(int)"/> does for what it receives.</summary>
    /// <param name="bytesPerSecond">The rate.</param>
    /// <param name="queue">The longest wait, if it is not a fifth of a second.</param>
    public void LimitUplink(int bytesPerSecond, TimeSpan? queue = null) => LimitRate(_own, "eth0", bytesPerSecond, queue);

    /// <summary>Routes all that it sends over IPv4 through another host. Its TCP is CUBIC, which fills the queue of that host's uplink.</summary>
    /// <remarks>The kernel lets a connection put only a few packets into a queue on its own host.</remarks>
    public void SendThrough(TestHost router)
    {
        router.Run("cd /proc/sys/net/ipv4; echo 1 > ip_forward; echo 0 > conf/all/send_redirects; echo 0 > conf/eth0/send_redirects");
        Run($"for half in 0 128; do ip route add 192.0.2.$half/25 via {router.Address} dev eth0 onlink congctl cubic; done");
    }

    public void RestoreUplink() => _own.Run("tc qdisc delete dev eth0 root");

    /// <summary>Switches it off for good: nobody is told. Its name stays as it is.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        _switch.TryRun($"ip link delete dev {Port}");
        foreach (HostProcess process in _processes)
            process.Dispose();
        _own.Dispose();
    }

    internal void Attach()
    {
        // Only the switch's network is entered: its other namespaces do not show this host's processes.
        string[] link = ["link", "add", "name", Port, "type", "veth", "peer", "name", "eth0", "netns", $"{_own.ProcessId}"];
        using (Process adding = Process.Start("nsenter", [$"--target={_switch.ProcessId}", "--net", Namespaces.Require("ip"), .. link]))
        {
            adding.WaitForExit();
            Assert.Equal(0, adding.ExitCode);
        }
        _switch.Run($"ip link set dev {Port} master switch up");
        _own.Run($"""
            for file in hosts nsswitch.conf resolv.conf; do [ ! -e /etc/$file ] || mount -n --bind '{_network.Folder}'/$file /etc/$file; done
            echo '{Name}' > /proc/sys/kernel/hostname
            ip link set dev lo up
            ip link set dev eth0 up
            {AddAddresses()}
            """);
        _network.SetName(Name, Address);
    }

    private string AddAddresses() => $"ip address add {Address}/24 dev eth0\nip address add {AddressV6}/64 dev eth0 nodad";

    private static void LimitRate(Namespaces sender, string device, int bytesPerSecond, TimeSpan? queue)
    {
        Namespaces.Require("tc");
        string? refusal = sender.TryRun(
            $"tc qdisc replace dev {device} root tbf rate {8L * bytesPerSecond}bit burst 4kb latency {(int)(queue?.TotalMilliseconds ?? 200)}ms");
        Assert.SkipWhen(refusal is not null, $"This system cannot slow down a link: {refusal}");
    }
}
