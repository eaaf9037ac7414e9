using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Lets one at a time change a store: its writer, with a transaction, or whoever has to keep the writer out for a moment. A writer that waits goes
/// first.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore without a wait handle holds nothing.")]
internal sealed class WriterGate
{
    private readonly SemaphoreSlim _free = new(1, 1);
    private int _writersWaiting;
    private int _writersSeen;

    /// <summary>Waits for a transaction's turn; <see cref="Leave"/> ends it.</summary>
    public void EnterToWrite()
    {
        Interlocked.Increment(ref _writersWaiting);
        _free.Wait();
        Interlocked.Decrement(ref _writersWaiting);
        Volatile.Write(ref _writersSeen, _writersSeen + 1);
    }

    /// <summary>Keeps the writer out until <see cref="Leave"/>.</summary>
    public void Enter() => _free.Wait();

    public void Leave() => _free.Release();

    /// <summary>Keeps the writer out for one slice after another, as long as they leave something to do.</summary>
    /// <param name="slice">Does a little, and says whether there is more.</param>
    public void InSlices(Func<bool> slice)
    {
        for (bool more = true; more;)
        {
            LetWriterPass();
            Enter();
            try
            {
                more = slice();
            }
            finally
            {
                Leave();
            }
        }
    }

    /// <summary>Waits until a writer that waits has had its turn, so that who comes again and again does not keep it out.</summary>
    public void LetWriterPass()
    {
        int seen = Volatile.Read(ref _writersSeen);
        while (Volatile.Read(ref _writersWaiting) > 0 && Volatile.Read(ref _writersSeen) == seen)
            Thread.Yield();
    }
}
