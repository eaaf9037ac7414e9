using System.IO.Pipelines;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.Images;

namespace RaftKv.Etcd.Snapshots;

/// <summary>Streams a snapshot. A dedicated thread writes it as fast as the consumer reads it.</summary>
internal sealed class EtcdSnapshotStreamer : IAsyncDisposable
{
    private const int BufferBytesMax = 8 << 20;
    private const int PipeSegmentBytes = 64 << 10;

    private readonly CancellationTokenSource _stopSource;
    private readonly Pipe _pipe;
    private readonly TaskCompletionSource<long> _pendingDatabaseSize = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly StoreImage _image;
    private readonly Task _writerTask;

    private EtcdSnapshotStreamer(StoreImage image, string temporaryFolder, int? memoryBytesMax, CancellationTokenSource stopSource)
    {
        int bufferBytes = Math.Min(BufferBytesMax, memoryBytesMax / 16 ?? BufferBytesMax);
        _pipe = new Pipe(new PipeOptions(
            pauseWriterThreshold: bufferBytes, resumeWriterThreshold: bufferBytes / 2, minimumSegmentSize: PipeSegmentBytes,
            useSynchronizationContext: false));
        (_image, _stopSource) = (image, stopSource);
        _writerTask = Task.Factory.StartNew(
            () => WriteSnapshotToPipe(temporaryFolder, memoryBytesMax), CancellationToken.None, TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
    }

    /// <summary>The size of the database in bytes, excluding the digest that follows it.</summary>
    public long DatabaseBytes { get; private set; }

    /// <summary>The database, followed by its digest.</summary>
    public Stream DatabaseAndDigestStream => _pipe.Reader.AsStream(leaveOpen: true);

    /// <summary>Starts a snapshot of this member's local state.</summary>
    /// <param name="store">The member's store.</param>
    /// <param name="temporaryFolder">The folder for a temporary file.</param>
    /// <param name="memoryBytesMax">The approximate memory limit, or null for a share of the machine's memory.</param>
    /// <param name="cancellationToken">Cancels the snapshot.</param>
    public static async Task<EtcdSnapshotStreamer> BeginAsync(
        KeyValueStore store, string temporaryFolder, int? memoryBytesMax, CancellationToken cancellationToken)
    {
        StoreImage image = await store.OpenImageAsync(serializable: true, cancellationToken).ConfigureAwait(false);
        EtcdSnapshotStreamer snapshot = new(
            image, temporaryFolder, memoryBytesMax, CancellationTokenSource.CreateLinkedTokenSource(cancellationToken));
        try
        {
            snapshot.DatabaseBytes = await snapshot._pendingDatabaseSize.Task.ConfigureAwait(false);
            return snapshot;
        }
        catch
        {
            await snapshot.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Stops the snapshot, even if it was not read to the end.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopSource.CancelAsync().ConfigureAwait(false);
        await _pipe.Reader.CompleteAsync().ConfigureAwait(false);
        await _writerTask.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _image.Dispose();
        _stopSource.Dispose();
    }

    private void WriteSnapshotToPipe(string temporaryFolder, int? memoryBytesMax)
    {
        ThreadPriorities.LowerCurrentThread();
        try
        {
            using StoreImageToEtcdAdapter content = new(_image, temporaryFolder, _stopSource.Token, memoryBytesMax);
            EtcdSnapshotWriter writer = new(content, []);
            _pendingDatabaseSize.SetResult(writer.Length);
            using (Stream output = _pipe.Writer.AsStream(leaveOpen: true))
                output.Write(writer.Write(output));
            _pipe.Writer.Complete();
        }
        catch (Exception e)
        {
            // Pass the error to BeginAsync and to the reader.
            _pendingDatabaseSize.TrySetException(e);
            _pipe.Writer.Complete(e);
        }
    }
}
