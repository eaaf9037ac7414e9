using System.Net;
using System.Net.Sockets;
using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>
/// A TCP proxy that injects faults: delays, corruption, gaps and one-way or full stalls. It uses real sockets and real time, so only the corruption
/// is repeatable, not the timing.
/// </summary>
internal sealed class FaultProxy : IAsyncDisposable
{
    private const int ChunkBytes = 16 * 1024;

    private readonly EndPoint _target;
    private readonly TimeProvider _timeProvider;
    private readonly SplittableRandom _random;
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly CancellationTokenSource _stopSource = new();
    private readonly Lock _lock = new();
    private readonly List<Socket> _openSockets = [];
    private readonly List<Task> _tasks = [];
    private TaskCompletionSource _faultsChangedSignal = NewSignal();
    private ProxyFaults _faults = ProxyFaults.None;
    private long _damagedChunkCount;
    private long _forwardedBytes;
    private int _connectionCount;

    /// <summary>Begins to listen on a port of 127.0.0.1 that the system chooses.</summary>
    /// <param name="target">The address to forward to.</param>
    /// <param name="seed">Decides which chunks are corrupted, and how.</param>
    /// <param name="time">The clock. Default <see cref="TimeProvider.System"/>.</param>
    public FaultProxy(EndPoint target, ulong seed, TimeProvider? time = null)
    {
        _target = target;
        _timeProvider = time ?? TimeProvider.System;
        _random = new SplittableRandom(seed);
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen();
        EndPoint = (IPEndPoint)_listener.LocalEndPoint!;
        StartBackgroundTask(AcceptAsync);
    }

    /// <summary>Where to connect instead of the target.</summary>
    public IPEndPoint EndPoint { get; }

    /// <summary>The faults to inject from now on, also into data in flight.</summary>
    public ProxyFaults Faults
    {
        get
        {
            lock (_lock)
                return _faults;
        }
        set
        {
            TaskCompletionSource faultsChangedSignal;
            lock (_lock)
            {
                _faults = value;
                (faultsChangedSignal, _faultsChangedSignal) = (_faultsChangedSignal, NewSignal());
            }
            faultsChangedSignal.SetResult();
        }
    }

    /// <summary>The number of chunks that were corrupted or dropped.</summary>
    public long Damaged => Interlocked.Read(ref _damagedChunkCount);

    /// <summary>The number of bytes forwarded, in both directions.</summary>
    public long PassedBytes => Interlocked.Read(ref _forwardedBytes);

    /// <summary>The number of connections that were accepted.</summary>
    internal int ConnectionCount => Volatile.Read(ref _connectionCount);

    /// <summary>Breaks every connection; new ones may be opened.</summary>
    public void Break()
    {
        lock (_lock)
        {
            foreach (Socket socket in _openSockets)
                socket.Dispose();
            _openSockets.Clear();
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopSource.CancelAsync().ConfigureAwait(false);
        _listener.Dispose();
        Break();
        Task[] tasks;
        lock (_lock)
            tasks = [.. _tasks];
        await Task.WhenAll(tasks).ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void StartBackgroundTask(Func<Task> work)
    {
        lock (_lock)
        {
            _tasks.RemoveAll(task => task.IsCompleted);
            _tasks.Add(Task.Run(async () =>
            {
                try
                {
                    await work().ConfigureAwait(false);
                }
                catch (Exception e) when (e is SocketException or ObjectDisposedException or OperationCanceledException)
                {
                    // The connection has ended, which its endpoints notice themselves.
                }
            }));
        }
    }

    private async Task AcceptAsync()
    {
        while (true)
        {
            Socket client = await _listener.AcceptAsync(_stopSource.Token).ConfigureAwait(false);
            Interlocked.Increment(ref _connectionCount);
            StartBackgroundTask(() => ProxyConnectionAsync(client));
        }
    }

    private async Task ProxyConnectionAsync(Socket client)
    {
        using Socket ownedClient = client;
        using Socket upstream = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        lock (_lock)
            _openSockets.AddRange([client, upstream]);
        try
        {
            await upstream.ConnectAsync(_target, _stopSource.Token).ConfigureAwait(false);
            Task upstreamTask = ForwardAsync(client, upstream, static faults => faults.StallsThere);
            Task downstreamTask = ForwardAsync(upstream, client, static faults => faults.StallsBack);
            // When either direction ends, both sockets are closed.
            await (await Task.WhenAny(upstreamTask, downstreamTask).ConfigureAwait(false)).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
                _openSockets.RemoveAll(socket => socket == client || socket == upstream);
        }
    }

    private async Task ForwardAsync(Socket from, Socket to, Func<ProxyFaults, bool> isStalled)
    {
        try
        {
            byte[] chunk = new byte[ChunkBytes];
            while (true)
            {
                int count = await from.ReceiveAsync(chunk, SocketFlags.None, _stopSource.Token).ConfigureAwait(false);
                if (count == 0)
                    return;
                ProxyFaults faults = await WaitWhileStalledAsync(isStalled).ConfigureAwait(false);
                if (faults.Delay > TimeSpan.Zero)
                    await Task.Delay(faults.Delay, _timeProvider, _stopSource.Token).ConfigureAwait(false);
                if (CorruptOrDrop(chunk.AsSpan(0, count), faults))
                    continue;
                Interlocked.Add(ref _forwardedBytes, count);
                for (int sentBytes = 0; sentBytes < count;)
                    sentBytes += await to.SendAsync(
                        chunk.AsMemory(sentBytes, count - sentBytes), SocketFlags.None, _stopSource.Token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException or OperationCanceledException)
        {
            // The connection ends.
        }
    }

    private async Task<ProxyFaults> WaitWhileStalledAsync(Func<ProxyFaults, bool> isStalled)
    {
        while (true)
        {
            ProxyFaults faults;
            Task faultsChangedTask;
            lock (_lock)
                (faults, faultsChangedTask) = (_faults, _faultsChangedSignal.Task);
            if (!isStalled(faults))
                return faults;
            await faultsChangedTask.WaitAsync(_stopSource.Token).ConfigureAwait(false);
        }
    }

    // May corrupt the chunk. Returns true if the chunk must be dropped.
    private bool CorruptOrDrop(Span<byte> chunk, ProxyFaults faults)
    {
        lock (_lock)
        {
            if (_random.Chance(faults.DropChance))
            {
                _damagedChunkCount++;
                return true;
            }
            if (!_random.Chance(faults.DamageChance))
                return false;
            _damagedChunkCount++;
            chunk[_random.Next(chunk.Length)] ^= (byte)(1 << _random.Next(8));
            return false;
        }
    }
}
