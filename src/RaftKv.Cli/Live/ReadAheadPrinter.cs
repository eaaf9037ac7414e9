using System.Collections.Concurrent;

namespace RaftKv.Cli.Live;

/// <summary>Reads keys ahead of a slow output, so that the read ends before its revision leaves the history.</summary>
/// <param name="mebibytesMax">How far the read may be ahead. It then waits for the output.</param>
internal sealed class ReadAheadPrinter(int mebibytesMax = 64)
{
    private const int ChunkBytes = 1024 * 1024;

    // The objects and array headers of one pair.
    private const int PairOverheadBytes = 160;

    private List<KeyValue> _chunk = [];
    private long _chunkBytes;

    /// <summary>Whether the read has had to wait for the output.</summary>
    public bool HasWaited { get; private set; }

    /// <param name="read">Passes each pair to its callback.</param>
    /// <param name="print">Writes a pair, and may block.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    public async Task RunAsync(Func<Action<KeyValue>, CancellationToken, Task> read, Action<KeyValue> print, CancellationToken cancellationToken)
    {
        using BlockingCollection<List<KeyValue>> chunks = new(mebibytesMax);
        using CancellationTokenSource stopSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task reading = Task.Run(ReadAsync, CancellationToken.None);
        try
        {
            foreach (KeyValue pair in chunks.GetConsumingEnumerable(cancellationToken).SelectMany(static chunk => chunk))
                print(pair);
        }
        catch
        {
            await stopSource.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
        await reading.ConfigureAwait(false);

        async Task ReadAsync()
        {
            try
            {
                await read(pair => Add(pair, chunks, stopSource.Token), stopSource.Token).ConfigureAwait(false);
                chunks.Add(_chunk, stopSource.Token);
            }
            // An application's member reports a compacted revision without a code.
            catch (Exception failure) when (HasWaited && failure is CompactedException or RaftKvException { Error: RaftKvError.Unspecified })
            {
                throw new IOException(
                    $"The list is incomplete, because its output was more than {mebibytesMax} MiB behind. Write it to a file first, or list a "
                    + $"longer prefix. {failure.Message}", failure);
            }
            finally
            {
                chunks.CompleteAdding();
            }
        }
    }

    private void Add(KeyValue pair, BlockingCollection<List<KeyValue>> chunks, CancellationToken cancellationToken)
    {
        _chunk.Add(pair);
        _chunkBytes += PairOverheadBytes + pair.Key.Length + pair.Value.Length;
        // A large value is followed by empty chunks, so that it takes its share of the limit.
        for (; _chunkBytes >= ChunkBytes; _chunkBytes -= ChunkBytes)
        {
            HasWaited |= chunks.Count == chunks.BoundedCapacity;
            chunks.Add(_chunk, cancellationToken);
            _chunk = [];
        }
    }
}
