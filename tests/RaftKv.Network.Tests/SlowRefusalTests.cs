namespace RaftKv.Tests.Network;

/// <summary>Source: <see cref="Node.Transport.SocketDialer"/>. Windows reports a refused connection only after two seconds of retries.</summary>
[Long]
public sealed class SlowRefusalTests
{
    // Drops the first resets of each attempt, so that the kernel has to send its SYN again.
    private const string Rules = """
        table inet slow {
          set seen { type inet_service . inet_service; flags dynamic, timeout; timeout 5s; }
          set recent { type inet_service . inet_service; flags dynamic, timeout; timeout 1500ms; }
          chain refusals {
            tcp sport . tcp dport != @seen add @seen { tcp sport . tcp dport } add @recent { tcp sport . tcp dport }
            tcp sport . tcp dport @recent drop
          }
          chain sent { type filter hook output priority 0; tcp flags == rst | ack tcp sequence 0 jump refusals; }
        }
        """;

    [Theory, Slow]
    [InlineData("127.0.0.1")]
    [InlineData("closed")]
    public async Task A_dial_reports_a_refusal_that_arrives_after_its_next_attempt_has_started(string peer)
    {
        using TestNetwork network = TestNetwork.Create();
        TestHost host = network.AddHost("a");
        network.SetName("closed", host.Address, host.AddressV6);
        host.Run($"echo '{Rules}' | nft -f -");

        HostedServer server = HostedServer.Start(network, host, $"a=http://a:2380,b=http://{peer}:7001", HostedServer.Present);

        await server.Process.ReportsAsync("Connection refused");
    }
}
