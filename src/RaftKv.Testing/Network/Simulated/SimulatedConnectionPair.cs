using RaftKv.Node.Transport;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Network;

/// <summary>The main and the urgent connection from one member to another. The production classes decide what is copied, and what counts.</summary>
internal sealed class SimulatedConnectionPair(VirtualTimeEventQueue events, TimeSpan electionTimeout)
{
    private readonly BacklogDetector _backlog = new(electionTimeout);
    private readonly DatagramCopyBudget _datagramBudget = new();
    private readonly MainConnectionMonitor _mainMonitor = new();
    private readonly List<Action> _stalledArrivals = [];
    private ConnectionFault _mainFault;
    private ConnectionFault _urgentFault;
    private long? _echoDueAtMicros;

    /// <summary>All bytes that were queued for the main connection.</summary>
    public long MainBytes { get; set; }

    /// <summary>Whether the receiver accepts what arrives on the urgent connection now.</summary>
    public bool AcceptsCopies
    {
        get
        {
            RecordMainDelivery();
            return _mainMonitor.IsDelivering(electionTimeout, Now);
        }
    }

    /// <inheritdoc cref="BacklogDetector.DelayAt"/>
    public TimeSpan BacklogDelay
    {
        get
        {
            RecordDueEcho();
            return _backlog.DelayAt(Now);
        }
    }

    private TimeSpan Now => TimeSpan.FromMicroseconds(events.NowMicros);

    /// <summary>Records urgent traffic on the main connection, and returns whether it needs a copy.</summary>
    /// <param name="echoMicros">How long an echo takes behind the bytes that are queued now.</param>
    public bool OnUrgentTraffic(long echoMicros)
    {
        RecordDueEcho();
        if (_backlog.TryBeginEcho(MainBytes, Now))
            _echoDueAtMicros = events.NowMicros + echoMicros;
        return _backlog.IsBackedUp(Now);
    }

    public bool TrySpendOnDatagram(int bytes) => _datagramBudget.TrySpend(bytes, Now);

    public void SetFault(bool isUrgent, ConnectionFault fault)
    {
        RecordMainDelivery();
        (isUrgent ? ref _urgentFault : ref _mainFault) = fault;
    }

    /// <summary>Returns true if a fault loses or delays what arrives now.</summary>
    public bool TryIntercept(bool isUrgent, Action onArrival)
    {
        ConnectionFault fault = isUrgent ? _urgentFault : _mainFault;
        if (fault == ConnectionFault.Stalled)
            _stalledArrivals.Add(onArrival);
        return fault != ConnectionFault.None;
    }

    public void Heal()
    {
        if (_mainFault != ConnectionFault.None && _echoDueAtMicros < events.NowMicros)
            _echoDueAtMicros = events.NowMicros;
        _mainFault = _urgentFault = ConnectionFault.None;
        _stalledArrivals.ForEach(onArrival => events.ScheduleAfter(0, onArrival));
        _stalledArrivals.Clear();
    }

    private void RecordDueEcho()
    {
        if (_mainFault == ConnectionFault.None && _echoDueAtMicros is { } dueAt && dueAt <= events.NowMicros)
        {
            _backlog.OnEcho(TimeSpan.FromMicroseconds(dueAt));
            _echoDueAtMicros = null;
        }
    }

    // A working connection always delivers something: a keepalive, or a part of a large frame.
    private void RecordMainDelivery()
    {
        if (_mainFault == ConnectionFault.None)
            _mainMonitor.OnBytesDelivered(Now);
    }
}
