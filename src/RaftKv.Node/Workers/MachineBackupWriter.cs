using System.Security.Cryptography;
using RaftKv.Node.Backups;
using RaftKv.Node.Start;
using RaftKv.Node.Threads;
using RaftKv.Raft;
using RaftKv.Storage;

namespace RaftKv.Node.Workers;

/// <summary>Writes one backup of a running group. It uses a thread of its own, because both the snapshot and the destination may block.</summary>
internal sealed class MachineBackupWriter(GroupRuntime group, Stream destination, CancellationToken cancellationToken)
{
    private const int ChunkBytes = 256 * 1024;

    private readonly BlockingJobRunner _threads = new(group.Host.Scheduler);

    /// <summary>Writes a state that includes every command that the member has applied, and returns its position.</summary>
    public async Task<LogPosition> WriteAsync()
    {
        Task<OutgoingSnapshotReader?> opening = group.OpenBackupSnapshotAsync();
        try
        {
            OutgoingSnapshotReader snapshot = await opening.OrCanceled(cancellationToken).InPlace() ?? throw StoppedError();
            await _threads.Run(() => CopyAsync(snapshot)).InPlace();
            return snapshot.Position;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested && group.Status.StopReason is not null)
        {
            throw StoppedError();
        }
        catch (StorageException e)
        {
            throw StorageExceptionTranslator.Translate(e);
        }
        finally
        {
            // After a cancellation, the state machine may still be opening the snapshot.
            if (opening.IsCompleted)
                Close(opening);
            else
                opening.InPlace().OnCompleted(() => Close(opening));
        }
    }

    private static void Close(Task<OutgoingSnapshotReader?> opened)
    {
        if (opened is { Exception: null, IsCanceled: false })
            opened.Result?.Cancel("the backup has ended");
    }

    private async Task CopyAsync(OutgoingSnapshotReader snapshot)
    {
        // Not a CRC: that of a snapshot which ends with its own CRC depends only on the length.
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] header = new MachineBackupHeader(snapshot.Position, group.ActiveMachineFormat).Encode();
        hash.AppendData(header);
        await Write(header);
        byte[] buffer = new byte[ChunkBytes];
        long length = 0;
        for (int count = ChunkBytes; count == ChunkBytes; length += count)
        {
            cancellationToken.ThrowIfCancellationRequested();
            count = snapshot.Read(length, buffer);
            hash.AppendData(buffer, 0, count);
            await Write(buffer.AsMemory(0, count));
        }

        // A file without the checksum cannot be restored, so these checks come before it.
        if (snapshot.Length is { } declaredLength && declaredLength != length)
            throw MachineBackupErrors.WrongSnapshotLength(declaredLength, length);
        if (group.Status.IsRebuilding)
            throw NodeErrorFactory.RebuildingState();
        await Write(hash.GetHashAndReset());
        await _threads.Wait(destination.FlushAsync(cancellationToken), CancellationToken.None);
    }

    private InPlaceAwait.Awaitable Write(ReadOnlyMemory<byte> bytes) => _threads.Wait(destination.WriteAsync(bytes, cancellationToken));

    private RaftKvException StoppedError() => NodeErrorFactory.RejectedAfterStop(group.Status.StopReason!);
}
