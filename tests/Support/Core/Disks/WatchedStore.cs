using System.Collections.Concurrent;
using RaftKv.Storage.Wal;

namespace RaftKv.Tests.Support;

/// <summary>Passes calls on to a store, and lets one of them throw.</summary>
internal sealed class WatchedStore(ILogStore inner) : ILogStore
{
    private volatile Failure? _failure;
    private volatile bool _hasThrown;
    private long _released;

    /// <summary>The calls that came after one had thrown.</summary>
    public ConcurrentQueue<string> CallsAfterFailure { get; } = new();

    /// <summary>The last index that was released.</summary>
    public long Released => Volatile.Read(ref _released);

    /// <summary>Lets the next call of a method throw.</summary>
    public WatchedStore Fail(string method, Exception? exception = null)
    {
        _failure = new Failure(method, exception ?? new TimeoutException("The database is away."));
        return this;
    }

    public void Append(long group, long index, ReadOnlySpan<byte> entry) => Enter(nameof(Append)).Append(group, index, entry);

    public IEnumerable<byte[]> Read(long group, long first, long last) => Enter(nameof(Read)).Read(group, first, last);

    public void Truncate(long group, long first) => Enter(nameof(Truncate)).Truncate(group, first);

    public void Release(long group, long last)
    {
        Enter(nameof(Release)).Release(group, last);
        Volatile.Write(ref _released, last);
    }

    public void WriteHardState(long group, ReadOnlySpan<byte> state) => Enter(nameof(WriteHardState)).WriteHardState(group, state);

    public byte[]? ReadHardState(long group) => Enter(nameof(ReadHardState)).ReadHardState(group);

    public void Flush() => Enter(nameof(Flush)).Flush();

    public void Dispose()
    {
        inner.Dispose();
        Enter(nameof(Dispose));
    }

    private ILogStore Enter(string method)
    {
        if (_hasThrown)
        {
            CallsAfterFailure.Enqueue(method);
        }
        else if (_failure is { } failure && failure.Method == method)
        {
            _hasThrown = true;
            throw failure.Exception;
        }
        return inner;
    }

    private sealed record Failure(string Method, Exception Exception);
}
