using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftKv.Etcd.Tests;

/// <summary>Members talk with TLS or without by the URL of each, so a running cluster can be changed over.</summary>
public sealed class PeerTlsTests
{
    [Long, Slow]
    [Fact]
    public async Task Peer_TLS_can_be_enabled_one_member_at_a_time_without_downtime()
    {
        using TemporaryFolder folder = new();
        using CertificateFolder files = new();
        Seat[] seats = [new(folder.Path, "a"), new(folder.Path, "b"), new(folder.Path, "c")];
        string[] certificates = [.. files.ServerFlags.Where(flag => flag.StartsWith("--peer-", StringComparison.Ordinal))];
        ServerRun[] runs = [.. seats.Select(seat => ServerRun.Here([.. seat.Flags(seats), .. certificates]))];
        try
        {
            await Task.WhenAll(runs.Select(run => run.ServesAsync()));
            for (int at = 0; at < seats.Length; at++)
            {
                (Seat seat, string secure) = (seats[at], seats[at].PeerUrl.Replace("http:", "https:", StringComparison.Ordinal));
                string update = $$"""{"ID":"{{await seat.IdAsync()}}","peerURLs":["{{secure}}"]}""";
                await Until.True(async () => (await seat.CallAsync("cluster/member/update", update))["code"] is null, "the URL is changed");
                await runs[at].DisposeAsync();
                runs[at] = ServerRun.Here([.. seat.Flags(seats), .. certificates, $"--listen-peer-urls={secure}"]);
                await runs[at].ServesAsync();
                foreach (Seat any in seats)
                    await Until.True(async () => (await any.PutAsync("key"))["code"] is null, $"{any.Name} serves");
                Assert.Contains("it does not speak TLS", await GreetPlainlyAsync(seat), StringComparison.Ordinal);
            }
        }
        finally
        {
            foreach (ServerRun run in runs)
                await run.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_member_with_TLS_dials_http_URLs_without_TLS_and_https_URLs_with_TLS()
    {
        Requires.Tls();
        const byte TlsHandshake = 22;
        using TemporaryFolder folder = new();
        Seat seat = new(folder.Path, "a");
        using TcpListener plain = new(IPAddress.Loopback, 0);
        using TcpListener secure = new(IPAddress.Loopback, 0);
        plain.Start();
        secure.Start();
        string own = seat.PeerUrl.Replace("http:", "https:", StringComparison.Ordinal);
        await using ServerRun run = ServerRun.Here(
        [
            .. seat.Places, "--peer-auto-tls", $"--listen-peer-urls={own}", $"--initial-advertise-peer-urls={own}",
            $"--initial-cluster=a={own},b=http://{plain.LocalEndpoint},c=https://{secure.LocalEndpoint}",
        ]);
        static async Task<byte> FirstByteAsync(TcpListener listener)
        {
            byte[] first = new byte[1];
            // A member that stalls beyond its handshake timeout closes the connection without sending anything.
            await Until.True(
                async () =>
                {
                    using Socket dialed = await listener.AcceptSocketAsync().WaitAsync(Until.WaitLimit);
                    return await dialed.ReceiveAsync(first) == 1;
                },
                "the member sends a byte");
            return first[0];
        }

        await Until.True(async () => await FirstByteAsync(plain) == 'R', "it dials without TLS");
        for (int i = 0; i < 3; i++)
            Assert.Equal(TlsHandshake, await FirstByteAsync(secure));
    }

    private static async Task<string> GreetPlainlyAsync(Seat seat)
    {
        using TcpClient plain = new();
        await plain.ConnectAsync("127.0.0.1", new Uri(seat.PeerUrl).Port);
        await plain.Client.SendAsync("R"u8.ToArray());
        byte[] output = new byte[1024];
        return Encoding.UTF8.GetString(output, 0, await plain.Client.ReceiveAsync(output.AsMemory()));
    }
}
