using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>One snapshot fetch over a <see cref="MemoryNetwork"/>. Like the real transport, it resumes after interruptions.</summary>
internal sealed class MemorySnapshotFetch(
    MemoryNetwork network, MemoryTransport to, GroupId group, SnapshotOrder request, ISnapshotSink sink, TimeProvider timeProvider)
{
    private const int ChunkBytes = 64 * 1024;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private SnapshotHolding _receivedPrefix;

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        string? reason;
        try
        {
            _receivedPrefix = sink.Held ?? default;
            reason = await FetchAsync(stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            reason = "the fetch was cancelled";
        }
        catch (Exception e)
        {
            // The sink threw.
            reason = e.Message;
        }
        if (reason is not null)
            sink.Abort(reason);
    }

    // Returns null on success, or the reason for the failure.
    private async Task<string?> FetchAsync(CancellationToken stoppingToken)
    {
        long lastProgressAt = timeProvider.GetTimestamp();
        while (timeProvider.GetElapsedTime(lastProgressAt) < StallTimeout)
        {
            long bytesBefore = _receivedPrefix.Bytes;
            if (network.FindMutuallyReachable(to.Self, request.From) is { } member)
            {
                (bool isFinished, string? reason) = TransferSnapshot(member, stoppingToken);
                if (isFinished)
                    return reason;
            }
            if (_receivedPrefix.Bytes > bytesBefore)
                lastProgressAt = timeProvider.GetTimestamp();
            await Task.Delay(RetryPause, timeProvider, stoppingToken).ConfigureAwait(false);
        }
        return $"nothing has come for {StallTimeout}";
    }

    private (bool IsFinished, string? Reason) TransferSnapshot(MemoryTransport member, CancellationToken stoppingToken)
    {
        SnapshotDescription? description;
        try
        {
            description = member.Snapshots.Open(to.Self, group, request.AtLeast, _receivedPrefix);
        }
        catch (Exception e)
        {
            return (true, $"member {request.From} refused: {e.Message}");
        }
        if (description is null)
            return (true, $"member {request.From} refused: there is no state here that includes {request.AtLeast}");
        if (description.Id != _receivedPrefix.Id)
            _receivedPrefix = new SnapshotHolding(description.Id, 0);
        sink.Begin(description, _receivedPrefix.Bytes);
        byte[] chunk = new byte[ChunkBytes];
        while (network.FindMutuallyReachable(to.Self, request.From) == member)
        {
            stoppingToken.ThrowIfCancellationRequested();
            int? count;
            try
            {
                count = member.Snapshots.Read(to.Self, group, description.Id, _receivedPrefix.Bytes, chunk);
            }
            catch (Exception e)
            {
                member.Snapshots.Close(to.Self, group);
                return (true, $"member {request.From} refused: its state cannot be read: {e.Message}");
            }
            if (count is null)
                return (false, null);
            if (count == 0)
            {
                sink.Complete();
                member.Snapshots.Close(to.Self, group);
                return (true, null);
            }
            sink.Write(_receivedPrefix.Bytes, chunk.AsSpan(0, count.Value));
            _receivedPrefix = _receivedPrefix with { Bytes = _receivedPrefix.Bytes + count.Value };
        }
        return (false, null);
    }
}
