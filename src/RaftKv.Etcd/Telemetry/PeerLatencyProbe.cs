using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Hosting;
using RaftKv.Etcd.Members;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Telemetry;

/// <summary>Periodically measures the round-trip time to each other member, as the time to open a TCP connection to its client URL.</summary>
internal sealed class PeerLatencyProbe(EtcdMemberRegistry members, EtcdMetrics metrics, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using PeriodicTimer timer = new(Interval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(stoppingToken).ConfigureAwait(false))
            {
                foreach (Member peer in members.List().Where(member => member.ID != members.LocalMemberId && member.ClientURLs.Count > 0))
                    await MeasureAsync(peer, stoppingToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The server stops.
        }
    }

    private async Task MeasureAsync(Member peer, CancellationToken stoppingToken)
    {
        if (PeerUrl.Address(peer.ClientURLs[0]) is not { } address)
            return;
        using CancellationTokenSource timeout = new(ConnectTimeout, time);
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, stoppingToken);
        using Socket socket = new(SocketType.Stream, ProtocolType.Tcp);
        long startedAt = time.GetTimestamp();
        try
        {
            await socket.ConnectAsync(address, linkedSource.Token).ConfigureAwait(false);
            metrics.Peers.RecordRoundTrip(peer.ID, time.GetElapsedTime(startedAt));
        }
        catch (Exception e) when (!stoppingToken.IsCancellationRequested && e is SocketException or OperationCanceledException)
        {
            // Ignore the failure, because other metrics report an unreachable member.
        }
    }
}
