using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>Opens outgoing sockets. It blocks the calling thread, and can be cancelled.</summary>
/// <remarks>
/// An address that drops packets does not delay the others, because the next one is tried in parallel (RFC 8305). While none responds, the name is
/// resolved again every second, because its host may have moved. A new attempt is started too, because the kernel retransmits less and less often.
/// The dial fails once every address has failed. It does not wait for repeated attempts and lookups, because slow ones would overlap without end.
/// </remarks>
internal sealed class SocketDialer(Func<DnsEndPoint, IPAddress[]> resolveHost)
{
    private const int CachedHostNamesMax = 256;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.05);
    private static readonly TimeSpan NextAttemptDelay = TimeSpan.FromSeconds(0.25);
    private static readonly TimeSpan DnsRefreshInterval = TimeSpan.FromSeconds(1);

    // The last address reached for each name, so that members can reconnect during a DNS outage.
    private readonly ConcurrentDictionary<DnsEndPoint, IPEndPoint> _lastReachedEndPointByHost = [];

    public SocketDialer()
        : this(static dnsEndPoint => Dns.GetHostAddresses(dnsEndPoint.Host, dnsEndPoint.AddressFamily))
    {
    }

    private static TimeProvider Clock => TimerThreadTimeProvider.Instance;

    /// <summary>Connects to the first address that responds, and returns which of the given addresses it was.</summary>
    /// <exception cref="SocketException">All addresses refused the connection, or there is none.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public (Socket Socket, EndPoint Address) Dial(EndPoint[] addresses, CancellationToken token)
    {
        using ParallelConnectAttempts attempts = new();
        Dictionary<EndPoint, Task<IPEndPoint[]>> dnsLookupTasks = addresses.ToDictionary(address => address, StartDnsLookup);
        HashSet<EndPoint> unresolvedAddresses = [.. addresses];
        for (long lastRefreshAt = Clock.GetTimestamp(); ; token.ThrowIfCancellationRequested())
        {
            if (attempts.AreIdle)
                Task.WaitAny([.. dnsLookupTasks.Values], (int)PollInterval.TotalMilliseconds, token);
            foreach (EndPoint address in addresses)
            {
                if (dnsLookupTasks.GetValueOrDefault(address) is { IsCompleted: true } dnsLookupTask && dnsLookupTasks.Remove(address))
                {
                    attempts.Add(address, GetResolvedEndPoints(dnsLookupTask, address, attempts));
                    unresolvedAddresses.Remove(address);
                }
            }
            if (attempts.PollForConnectedSocket() is var (socket, connectedTarget))
            {
                CacheResolvedAddress(connectedTarget);
                return (socket, connectedTarget.Address);
            }
            if (attempts.HaveAllTargetsFailed && unresolvedAddresses.Count == 0)
                throw attempts.LastFailure;
            if (Clock.GetElapsedTime(lastRefreshAt) < DnsRefreshInterval)
                continue;
            lastRefreshAt = Clock.GetTimestamp();
            foreach (EndPoint address in addresses)
            {
                if (dnsLookupTasks.ContainsKey(address))
                    attempts.Add(address, GetCachedEndPoints(address));
                else
                    dnsLookupTasks.Add(address, StartDnsLookup(address));
            }
        }
    }

    // A DNS lookup cannot be cancelled, so a slow one is abandoned on its own thread.
    private Task<IPEndPoint[]> StartDnsLookup(EndPoint address)
    {
        if (address is not DnsEndPoint dnsEndPoint)
            return Task.FromResult<IPEndPoint[]>([(IPEndPoint)address]);
        Task<IPEndPoint[]> dnsLookupTask =
            DedicatedThreadContext.RunOnNewThreadAsync(
                "RaftKv name", () => Array.ConvertAll(resolveHost(dnsEndPoint), ipAddress => new IPEndPoint(ipAddress, dnsEndPoint.Port)));
        dnsLookupTask.ContinueWith(
            static task => task.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        return dnsLookupTask;
    }

    private IPEndPoint[] GetResolvedEndPoints(Task<IPEndPoint[]> dnsLookupTask, EndPoint address, ParallelConnectAttempts attempts)
    {
        try
        {
            return dnsLookupTask.GetAwaiter().GetResult();
        }
        catch (SocketException e)
        {
            attempts.LastFailure = e;
            return e.SocketErrorCode == SocketError.TryAgain ? GetCachedEndPoints(address) : [];
        }
    }

    private IPEndPoint[] GetCachedEndPoints(EndPoint address) =>
        address is DnsEndPoint dnsEndPoint && _lastReachedEndPointByHost.TryGetValue(dnsEndPoint, out IPEndPoint? endPoint) ? [endPoint] : [];

    private void CacheResolvedAddress(DialTarget reachedTarget)
    {
        if (reachedTarget.Address is not DnsEndPoint dnsEndPoint)
            return;
        if (_lastReachedEndPointByHost.Count >= CachedHostNamesMax)
            _lastReachedEndPointByHost.Clear();
        _lastReachedEndPointByHost[dnsEndPoint] = reachedTarget.ResolvedEndPoint;
    }

    private sealed record DialTarget(EndPoint Address, IPEndPoint ResolvedEndPoint);

    // The connection attempts in progress. A connect cannot be interrupted on every system, so they are non-blocking and polled.
    private sealed class ParallelConnectAttempts : IDisposable
    {
        private readonly Queue<DialTarget> _waitingTargets = [];
        private readonly Dictionary<Socket, DialTarget> _connectingSockets = [];
        private readonly HashSet<DialTarget> _failedTargets = [];
        private long _lastAttemptStartedAt;

        public bool AreIdle => _waitingTargets.Count == 0 && _connectingSockets.Count == 0;

        public bool HaveAllTargetsFailed => _failedTargets.IsSupersetOf(_waitingTargets.Concat(_connectingSockets.Values));

        public SocketException LastFailure { get; set; } = new((int)SocketError.HostNotFound);

        public void Add(EndPoint address, IPEndPoint[] endPoints)
        {
            foreach (DialTarget target in endPoints.Select(endPoint => new DialTarget(address, endPoint)).Where(
                target => !_waitingTargets.Contains(target)))
                _waitingTargets.Enqueue(target);
        }

        // Starts the next attempt if it is due, and waits briefly. The caller owns a returned socket.
        public (Socket, DialTarget)? PollForConnectedSocket()
        {
            while ((_connectingSockets.Count == 0 || Clock.GetElapsedTime(_lastAttemptStartedAt) >= NextAttemptDelay)
                && _waitingTargets.TryDequeue(out DialTarget? nextTarget))
                BeginConnect(nextTarget);
            if (_connectingSockets.Count == 0)
                return null;
            (List<Socket> writableSockets, List<Socket> failedSockets) = ([.. _connectingSockets.Keys], [.. _connectingSockets.Keys]);
            Socket.Select(null, writableSockets, failedSockets, PollInterval);
            foreach (Socket socket in writableSockets.Union(failedSockets))
            {
                int error = (int)socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;
                _connectingSockets.Remove(socket, out DialTarget? target);
                if (error == 0)
                    return (socket, target!);
                LastFailure = new SocketException(error);
                _failedTargets.Add(target!);
                socket.Dispose();
            }
            return null;
        }

        public void Dispose()
        {
            foreach (Socket socket in _connectingSockets.Keys)
                socket.Dispose();
        }

        private void BeginConnect(DialTarget target)
        {
            Socket? socket = null;
            try
            {
                socket = new Socket(target.ResolvedEndPoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { Blocking = false };
                LoopbackConnectTuning.Apply(socket, target.ResolvedEndPoint);
                socket.Connect(target.ResolvedEndPoint);
            }
            catch (SocketException e)
            {
                if (socket is null || e.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress))
                {
                    LastFailure = e;
                    _failedTargets.Add(target);
                    socket?.Dispose();
                    return;
                }
            }
            _connectingSockets.Add(socket, target);
            _lastAttemptStartedAt = Clock.GetTimestamp();
        }
    }
}
