using System.Collections.Concurrent;

namespace RaftKv.Client.Calls;

/// <summary>Cancels attempts that time out. The token sources are pooled, because each owns a timer.</summary>
internal sealed class Deadlines(TimeProvider clock)
{
    // The pool grows to the peak number of concurrent attempts.
    private readonly ConcurrentQueue<CancellationTokenSource> _spare = [];

    /// <summary>Begins an attempt.</summary>
    /// <param name="time">The attempt's timeout.</param>
    /// <param name="cancellationToken">Cancels the attempt early.</param>
    public Deadline Begin(TimeSpan time, CancellationToken cancellationToken)
    {
        if (!_spare.TryDequeue(out CancellationTokenSource? source))
            source = new CancellationTokenSource(Timeout.InfiniteTimeSpan, clock);
#pragma warning disable RS0030 // The source has a TimeProvider.
        source.CancelAfter(time);
#pragma warning restore RS0030
        return new Deadline(this, source, cancellationToken.UnsafeRegister(static own => ((CancellationTokenSource)own!).Cancel(), source));
    }

    private void End(CancellationTokenSource source)
    {
        if (source.TryReset())
            _spare.Enqueue(source);
        else
            source.Dispose();
    }

    /// <summary>The deadline of one attempt.</summary>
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
