using System.Collections.Concurrent;
using System.Diagnostics;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Support;

/// <summary>A state machine that records every breach of the threading contract. Its state is only its position.</summary>
internal sealed class ContractMachine(bool isParallel) : ISnapshotMachine
{
    private const int SnapshotBytes = 600 * 1024;

    private readonly ConcurrentDictionary<object, string> _running = new();
    private readonly ConcurrentDictionary<object, bool> _open = new();
    private readonly ConcurrentQueue<string> _breaches = new();
    private volatile Tuple<LogPosition> _applied = new(LogPosition.Zero);
    private volatile Tuple<LogPosition> _durable = new(LogPosition.Zero);
    private volatile bool _isClosed;

    /// <summary>Runs inside each callback, with the callback's name.</summary>
    public Action<string>? Inside { get; set; }

    public IEnumerable<string> Breaches => _breaches.Distinct();

    public int Installed { get; private set; }

    public LogPosition Applied => Call(this, "Applied", _applied.Item1);

    public LogPosition Durable => Call(Lane("checkpoints"), "Durable", _durable.Item1);

    public bool CheckpointDue => Call(this, "CheckpointDue", _applied != _durable);

    public bool CheckpointsBesideApply => Call(this, "CheckpointsBesideApply", isParallel);

    public bool OpensBesideApply => Call(this, "OpensBesideApply", isParallel);

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results) => _applied = new(Call(this, "Apply", commands[^1].Position));

    public void Checkpoint() => _durable = Call(Lane("checkpoints"), "Checkpoint", _applied);

    public IMachineSnapshot OpenSnapshot() => Call(Lane("snapshots"), "OpenSnapshot", Opened(new Snapshot(this, _applied.Item1)));

    public IMachineReceiver BeginReceive() => Call("receivers", "BeginReceive", Opened(new Receiver(this)));

    /// <summary>Called when the node has stopped. Nothing may run or be open from then on.</summary>
    public void Close()
    {
        _isClosed = true;
        foreach (object open in _open.Keys)
            _breaches.Enqueue($"a {open.GetType().Name} is still open");
        foreach (string name in _running.Values)
            _breaches.Enqueue($"{name} is still running");
    }

    private object Lane(string name) => isParallel ? name : this;

    private T Opened<T>(T part)
        where T : notnull
    {
        _open[part] = true;
        return part;
    }

    // Calls in the same lane must not overlap.
    private T Call<T>(object lane, string name, T result)
    {
        if (!_running.TryAdd(lane, name))
            _breaches.Enqueue($"{name} ran during {_running.GetValueOrDefault(lane)}");
        if (_isClosed || (lane is IDisposable && !_open.ContainsKey(lane)))
            _breaches.Enqueue($"{name} ran after the end");
        if (new StackTrace().GetFrames().Any(frame => frame.GetMethod()?.DeclaringType?.Name is "NodeEventLoop" or "TimerThreadTimeProvider"))
            _breaches.Enqueue($"{name} ran in the Raft loop or on the timers' thread");
        else
            Inside?.Invoke(name);
        _running.TryRemove(lane, out _);
        return result;
    }

    private sealed class Snapshot(ContractMachine machine, LogPosition position) : IMachineSnapshot
    {
        public LogPosition Position => machine.Call(this, "Position", position);

        public long? Length => machine.Call(this, "Length", SnapshotBytes);

        public int Read(long offset, Span<byte> destination)
        {
            BitConverter.TryWriteBytes(destination, position.Term.Value);
            BitConverter.TryWriteBytes(destination[8..], position.Index.Value);
            return machine.Call(this, "Read", (int)Math.Min(destination.Length, SnapshotBytes - offset));
        }

        public void Dispose() => machine._open.TryRemove(machine.Call(this, "Snapshot.Dispose", this), out _);
    }

    private sealed class Receiver(ContractMachine machine) : IMachineReceiver
    {
        private LogPosition _position;

        public void Begin(long? length) => machine.Call(this, "Begin", length);

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            if (machine.Call(this, "Write", offset) == 0)
                _position = new LogPosition(new Term(BitConverter.ToInt64(bytes)), new LogIndex(BitConverter.ToInt64(bytes[8..])));
        }

        public void Verify() => machine.Call(this, "Verify", 0);

        public void Install()
        {
            foreach (object lane in new[] { this, machine, machine.Lane("checkpoints"), machine.Lane("snapshots") })
                machine.Call(lane, "Install", 0);
            machine._applied = machine._durable = new(_position);
            machine.Installed++;
        }

        public void Dispose() => machine._open.TryRemove(machine.Call(this, "Receiver.Dispose", this), out _);
    }
}
