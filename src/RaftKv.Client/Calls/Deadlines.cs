using System.Collections.Concurrent;

namespace RaftKv.Client.Calls;

/// <summary>Ends attempts that take too long. The sources behind it are used again and again, for each has a timer.</summary>
internal sealed class Deadlines(TimeProvider clock)
{
    // As many as there were attempts at a time.
    private readonly ConcurrentQueue<CancellationTokenSource> _spare = [];

    /// <summary>Begins an attempt.</summary>
    /// <param name="time">How long it may take.</param>
    /// <param name="cancellationToken">Ends it sooner.</param>
    public Deadline Begin(TimeSpan time, CancellationToken cancellationToken)
    {
        if (!_spare.TryDequeue(out CancellationTokenSource? source))
            source = new CancellationTokenSource(Timeout.InfiniteTimeSpan, clock);
        source.CancelAfter(time);
        return new Deadline(this, source, cancellationToken.UnsafeRegister(static own => ((CancellationTokenSource)own!).Cancel(), source));
    }

    private void End(CancellationTokenSource source)
    {
        if (source.TryReset())
            _spare.Enqueue(source);
        else
            source.Dispose();
    }

    /// <summary>One attempt's.</summary>
    internal readonly struct Deadline(Deadlines owner, CancellationTokenSource source, CancellationTokenRegistration sooner) : IDisposable
    {
        public CancellationToken Token => source.Token;

        public void Dispose()
        {
            sooner.Dispose();
            owner.End(source);
        }
    }
}
