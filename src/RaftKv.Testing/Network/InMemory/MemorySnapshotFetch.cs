using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>One snapshot fetch over a <see cref="MemoryNetwork"/>. Like the real transport, it resumes after interruptions.</summary>
internal sealed class MemorySnapshotFetch(
    MemoryNetwork network, MemoryTransport to, GroupId group, SnapshotOrder request, ISnapshotSink sink, TimeProvider time)
{
    private const int ChunkBytes = 64 * 1024;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private SnapshotHolding _received;

    public async Task RunAsync(CancellationToken stopping)
    {
        string? reason;
        try
        {
            _received = sink.Held ?? default;
            reason = await FetchAsync(stopping).ConfigureAwait(false);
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
    private async Task<string?> FetchAsync(CancellationToken stopping)
    {
        long lastProgressAt = time.GetTimestamp();
        while (time.GetElapsedTime(lastProgressAt) < StallTimeout)
        {
            long bytesBefore = _received.Bytes;
            if (network.FindMutuallyReachable(to.Self, request.From) is { } member)
            {
                (bool isFinished, string? reason) = TransferSnapshot(member, stopping);
                if (isFinished)
                    return reason;
            }
            if (_received.Bytes > bytesBefore)
                lastProgressAt = time.GetTimestamp();
            await Task.Delay(RetryPause, time, stopping).ConfigureAwait(false);
        }
        return $"nothing has come for {StallTimeout}";
    }

    private (bool IsOver, string? Reason) TransferSnapshot(MemoryTransport member, CancellationToken stopping)
    {
        SnapshotDescription? description;
        try
        {
            description = member.Snapshots.Open(to.Self, group, request.AtLeast, _received);
        }
        catch (Exception e)
        {
            return (true, $"member {request.From} refused: {e.Message}");
        }
        if (description is null)
            return (true, $"member {request.From} refused: there is no state here that includes {request.AtLeast}");
        if (description.Id != _received.Id)
            _received = new SnapshotHolding(description.Id, 0);
        sink.Begin(description, _received.Bytes);
        byte[] chunk = new byte[ChunkBytes];
        while (network.FindMutuallyReachable(to.Self, request.From) == member)
        {
            stopping.ThrowIfCancellationRequested();
            int? count;
            try
            {
                count = member.Snapshots.Read(to.Self, group, description.Id, _received.Bytes, chunk);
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
            sink.Write(_received.Bytes, chunk.AsSpan(0, count.Value));
            _received = _received with { Bytes = _received.Bytes + count.Value };
        }
        return (false, null);
    }
}
