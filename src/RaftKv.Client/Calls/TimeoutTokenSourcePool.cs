using System.Collections.Concurrent;

namespace RaftKv.Client.Calls;

/// <summary>Cancels attempts that time out. The token sources are pooled, because each owns a timer.</summary>
internal sealed class TimeoutTokenSourcePool(TimeProvider clock)
{
    // The pool grows to the peak number of concurrent attempts.
    private readonly ConcurrentQueue<CancellationTokenSource> _pool = [];

    /// <summary>Begins an attempt.</summary>
    /// <param name="timeout">The attempt's timeout.</param>
    /// <param name="cancellationToken">Cancels the attempt early.</param>
    public PooledTimeout StartTimeout(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!_pool.TryDequeue(out CancellationTokenSource? source))
            source = new CancellationTokenSource(Timeout.InfiniteTimeSpan, clock);
#pragma warning disable RS0030 // The source has a TimeProvider.
        source.CancelAfter(timeout);
#pragma warning restore RS0030
        return new PooledTimeout(this, source, cancellationToken.UnsafeRegister(static state => ((CancellationTokenSource)state!).Cancel(), source));
    }

    private void ReturnToPool(CancellationTokenSource source)
    {
        if (source.TryReset())
            _pool.Enqueue(source);
        else
            source.Dispose();
    }

    /// <summary>The deadline of one attempt.</summary>
    internal readonly struct PooledTimeout(TimeoutTokenSourcePool owner, CancellationTokenSource source, CancellationTokenRegistration registration)
        : IDisposable
    {
        public CancellationToken Token => source.Token;

        public void Dispose()
        {
            registration.Dispose();
            owner.ReturnToPool(source);
        }
    }
}
