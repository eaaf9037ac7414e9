using Grpc.Core;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Runs open-ended streams, such as watches. They end when the server stops, so that shutdown does not wait for clients that can switch to another
/// member. They also end if the client requires a leader and the member has none.
/// </summary>
internal sealed class EndlessStreams(KeyValueStore store, IOptions<EtcdApiOptions> options, TimeProvider time, IHostApplicationLifetime host)
{
    private const int Looks = 3;

    /// <summary>Runs the parts of a stream concurrently. When the first part ends, the others are canceled.</summary>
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
            // Ignore the other parts' exceptions: the first part has reported why the stream ended.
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
