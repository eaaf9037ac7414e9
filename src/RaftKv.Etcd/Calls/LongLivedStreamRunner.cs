using Grpc.Core;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using RaftKv.Etcd.Errors;

namespace RaftKv.Etcd.Calls;

/// <summary>
/// Runs open-ended streams, such as watches. They end when the server stops, so that shutdown does not wait for clients that can switch to another
/// member. They also end if the client requires a leader and the member has none.
/// </summary>
internal sealed class LongLivedStreamRunner(KeyValueStore store, IOptions<EtcdApiOptions> options, TimeProvider time, IHostApplicationLifetime host)
{
    private const int LeaderlessChecksMax = 3;

    /// <summary>Runs the parts of a stream concurrently. When the first part ends, the others are canceled.</summary>
    public async Task RunAsync(ServerCallContext context, params Func<CancellationToken, Task>[] loops)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(
            context.CancellationToken, host.ApplicationStopping);
        List<Task> loopTasks = [.. loops.Select(loop => loop(cancellation.Token))];
        if (CallGate.ClientRequiresLeader(context))
            loopTasks.Add(FailOnLeaderLossAsync(cancellation.Token));
        try
        {
            await (await Task.WhenAny(loopTasks).ConfigureAwait(false)).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (host.ApplicationStopping.IsCancellationRequested)
        {
            throw EtcdErrorStatus.Stopped.ToException();
        }
        finally
        {
            await cancellation.CancelAsync().ConfigureAwait(false);
            // Ignore the other parts' exceptions: the first part has reported why the stream ended.
            await Task.WhenAll(loopTasks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task FailOnLeaderLossAsync(CancellationToken cancellationToken)
    {
        using PeriodicTimer timer = new(options.Value.LeaderLossPatience / LeaderlessChecksMax, time);
        for (int leaderlessChecks = 0; leaderlessChecks < LeaderlessChecksMax;)
        {
            await timer.WaitForNextTickAsync(cancellationToken).ConfigureAwait(false);
            leaderlessChecks = store.Leader is null ? leaderlessChecks + 1 : 0;
        }
        throw EtcdErrorStatus.NoLeader.ToException();
    }
}
