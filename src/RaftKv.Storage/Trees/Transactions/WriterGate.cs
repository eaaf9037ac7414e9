using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Storage.Trees;

/// <summary>
/// Lets one at a time change a store: its writer, with a transaction, or whoever has to keep the writer out for a moment. Work in slices lets
/// whoever waits go first.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore without a wait handle holds nothing.")]
internal sealed class WriterGate
{
    private readonly SemaphoreSlim _free = new(1, 1);
    private int _waiting;
    private int _turns;

    /// <summary>Waits for a turn; <see cref="Leave"/> ends it.</summary>
    public void Enter()
    {
        Interlocked.Increment(ref _waiting);
        _free.Wait();
        Interlocked.Decrement(ref _waiting);
        Volatile.Write(ref _turns, _turns + 1);
    }

    public void Leave() => _free.Release();

    /// <summary>Keeps the writer out for one slice after another, as long as they leave something to do.</summary>
    /// <param name="slice">Does a little, and says whether there is more.</param>
    public void InSlices(Func<bool> slice)
    {
        for (bool more = true; more;)
        {
            LetWaiterPass();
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

    /// <summary>Waits until one of those who wait has its turn, so that who comes again and again does not keep them out.</summary>
    public void LetWaiterPass()
    {
        int turns = Volatile.Read(ref _turns);
        while (Volatile.Read(ref _waiting) > 0 && Volatile.Read(ref _turns) == turns)
            Thread.Yield();
    }
}
