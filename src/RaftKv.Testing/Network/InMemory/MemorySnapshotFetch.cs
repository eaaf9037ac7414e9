using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>One snapshot fetch over a <see cref="MemoryNetwork"/>. Like the real transport, it resumes after interruptions.</summary>
internal sealed class MemorySnapshotFetch(
    MemoryNetwork network, MemoryTransport receiverTransport, GroupId group, SnapshotOrder request, ISnapshotSink sink, TimeProvider timeProvider)
{
    private const int ChunkBytes = 64 * 1024;

    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private SnapshotHolding _receivedPrefix;

    public async Task RunAsync(CancellationToken stoppingToken)
    {
        string? failureReason;
        try
        {
            _receivedPrefix = sink.Held ?? default;
            failureReason = await FetchAsync(stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            failureReason = "the fetch was cancelled";
        }
        catch (Exception e)
        {
            // The sink threw.
            failureReason = e.Message;
        }
        if (failureReason is not null)
            sink.Abort(failureReason);
    }

    // Returns null on success, or the reason for the failure.
    private async Task<string?> FetchAsync(CancellationToken stoppingToken)
    {
        long lastProgressAt = timeProvider.GetTimestamp();
        while (timeProvider.GetElapsedTime(lastProgressAt) < StallTimeout)
        {
            long bytesBefore = _receivedPrefix.Bytes;
            if (network.FindMutuallyReachable(receiverTransport.Self, request.From) is { } senderTransport)
            {
                (bool isFinished, string? failureReason) = TransferSnapshot(senderTransport, stoppingToken);
                if (isFinished)
                    return failureReason;
            }
            if (_receivedPrefix.Bytes > bytesBefore)
                lastProgressAt = timeProvider.GetTimestamp();
            await Task.Delay(RetryPause, timeProvider, stoppingToken).ConfigureAwait(false);
        }
        return $"nothing has come for {StallTimeout}";
    }

    private (bool IsFinished, string? Reason) TransferSnapshot(MemoryTransport senderTransport, CancellationToken stoppingToken)
    {
        SnapshotDescription? description;
        try
        {
            description = senderTransport.Snapshots.Open(receiverTransport.Self, group, request.AtLeast, _receivedPrefix);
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
        while (network.FindMutuallyReachable(receiverTransport.Self, request.From) == senderTransport)
        {
            stoppingToken.ThrowIfCancellationRequested();
            int? bytesRead;
            try
            {
                bytesRead = senderTransport.Snapshots.Read(receiverTransport.Self, group, description.Id, _receivedPrefix.Bytes, chunk);
            }
            catch (Exception e)
            {
                senderTransport.Snapshots.Close(receiverTransport.Self, group);
                return (true, $"member {request.From} refused: its state cannot be read: {e.Message}");
            }
            if (bytesRead is null)
                return (false, null);
            if (bytesRead == 0)
            {
                sink.Complete();
                senderTransport.Snapshots.Close(receiverTransport.Self, group);
                return (true, null);
            }
            sink.Write(_receivedPrefix.Bytes, chunk.AsSpan(0, bytesRead.Value));
            _receivedPrefix = _receivedPrefix with { Bytes = _receivedPrefix.Bytes + bytesRead.Value };
        }
        return (false, null);
    }
}
