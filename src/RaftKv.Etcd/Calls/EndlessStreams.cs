using Grpc.Core;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Runs the streams that have no end of their own. They end when the server stops, which need not wait for clients that can go on with another
/// member, and when the member is without a leader and the client wants none such.
/// </summary>
internal sealed class EndlessStreams(KeyValueStore store, IOptions<EtcdApiOptions> options, TimeProvider time, IHostApplicationLifetime host)
{
    private const int Looks = 3;

    /// <summary>Runs the parts of a stream until the first ends, and ends the others.</summary>
    public async Task RunAsync(ServerCallContext context, params Func<CancellationToken, Task>[] parts)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, host.ApplicationStopping);
        List<Task> running = [.. parts.Select(part => part(ended.Token))];
        if (CallGate.NeedsLeader(context))
            running.Add(LoseLeaderAsync(ended.Token));
        try
        {
            await (await Task.WhenAny(running).ConfigureAwait(false)).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (host.ApplicationStopping.IsCancellationRequested)
        {
            throw EtcdStatus.Stopped.Error();
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            // The first has told why the stream ended.
            await Task.WhenAll(running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task LoseLeaderAsync(CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(options.Value.LeaderLossPatience / Looks, time);
        for (int missing = 0; missing < Looks;)
        {
            await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false);
            missing = store.Leader is null ? missing + 1 : 0;
        }
        throw EtcdStatus.NoLeader.Error();
    }
}
