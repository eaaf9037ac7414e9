using System.Runtime.CompilerServices;
using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Workers;

/// <summary>Holds back the inputs of a group that can cause no urgent work, until its next other input. Only the loop uses it.</summary>
/// <remarks>
/// On a host with many groups, most of an input's cost is loading the driver into the CPU's cache. The driver still gets every input, in order. What
/// may wait is decided after each pump, and nothing may wait between an input and the next pump.
/// </remarks>
internal sealed class InputDeferrer
{
    private const int TicksMax = 16;

    // An idle follower gets a heartbeat for each tick.
    private const int InputsMax = 2 * TicksMax;

    private InputArray _inputs;
    private Deferrable _deferrable;
    private int _count;
    private int _tickCount;
    private bool _hadMessageSinceTick;
    private Term _term;
    private IdleFollower _idleFollower;

    // Stands for each heartbeat that was answered for the idle follower.
    private MessagesInput? _leaderContact;

    [Flags]
    private enum Deferrable
    {
        None = 0,
        AnyTick = 1,

        // If no heartbeat follows, the next tick delivers both, so no timeout is late.
        TickAfterMessage = 2,
        Persisted = 4,
        Applied = 8,
        Heartbeat = 16,
        HeartbeatResponse = 32,
    }

    /// <summary>The inputs that the driver must get before another one. The caller then calls <see cref="OnHandled"/>.</summary>
    public ReadOnlySpan<NodeInput> Inputs => _inputs[.._count];

    /// <summary>Decides what may wait.</summary>
    /// <param name="driver">The driver, which has no output.</param>
    /// <param name="isIdle">Whether the member is ready, and has applied all that is committed and has no other work.</param>
    /// <param name="sharesHost">Whether other groups may run on the host.</param>
    /// <param name="holdsLittleMemory">Whether no other group can be waiting for this group's memory.</param>
    public void OnPumped(NodeDriver driver, bool isIdle, bool sharesHost, bool holdsLittleMemory)
    {
        _deferrable = driver.IsAtRest ? Deferrable.AnyTick
            : sharesHost && isIdle && driver.Role == Role.Follower ? Deferrable.TickAfterMessage
            : Deferrable.None;
        if (!sharesHost || !driver.IsSteady || _deferrable == Deferrable.AnyTick)
            return;
        if (holdsLittleMemory && driver.UnwrittenBytes > 0 && !driver.IsWaitingForWrite)
            _deferrable |= Deferrable.Persisted;
        if (holdsLittleMemory && driver.Applied < driver.Commit && driver is { HasNoPendingWork: true, IsHeldBack: false })
            _deferrable |= Deferrable.Applied;
        if (driver.IsLeaderWithoutReads)
            (_deferrable, _term) = (_deferrable | Deferrable.HeartbeatResponse, driver.Term);
        if (!isIdle || driver.AsIdleFollower is not { } follower)
            return;
        _deferrable |= Deferrable.Heartbeat;
        if (follower != _idleFollower)
            (_idleFollower, _leaderContact) = (follower, null);
    }

    public bool TryDefer(NodeInput input)
    {
        Deferrable kind = input switch
        {
            TickInput when _tickCount == TicksMax => Deferrable.None,
            TickInput => _hadMessageSinceTick ? Deferrable.AnyTick | Deferrable.TickAfterMessage : Deferrable.AnyTick,
            PersistedInput => Deferrable.Persisted,
            AppliedInput => Deferrable.Applied,
            _ => Deferrable.None,
        };
        if (!MayDefer(kind))
            return false;
        if (input is TickInput)
            _tickCount++;
        else
            _deferrable &= ~Deferrable.TickAfterMessage; // the next tick shows the result in the status
        Add(input);
        return true;
    }

    /// <param name="message">A message of the main connection.</param>
    /// <param name="response">What the caller must send in the driver's place, or null.</param>
    public bool TryDefer(Message message, out Message? response)
    {
        response = MayDefer(Deferrable.Heartbeat) ? _idleFollower.RespondTo(message) : null;
        if (response is not null)
            Add(_leaderContact ??= new MessagesInput([IdleFollower.CreateContact((Heartbeat)message)]));
        else if (MayDefer(Deferrable.HeartbeatResponse) && message is HeartbeatResponse { Round: > 0 } && message.Term == _term)
            Add(new MessagesInput([message]));
        else
            return false;
        return true;
    }

    public void OnHandled(NodeInput input)
    {
        _inputs[.._count].Clear();
        (_count, _tickCount, _deferrable) = (0, 0, Deferrable.None);
        Track(input);
    }

    private bool MayDefer(Deferrable kind) => (_deferrable & kind) != 0 && _count < InputsMax;

    private void Add(NodeInput input)
    {
        _inputs[_count++] = input;
        Track(input);
    }

    private void Track(NodeInput input) => _hadMessageSinceTick = input is MessagesInput || (_hadMessageSinceTick && input is not TickInput);

    [InlineArray(InputsMax)]
    private struct InputArray
    {
        private NodeInput _first;
    }
}
