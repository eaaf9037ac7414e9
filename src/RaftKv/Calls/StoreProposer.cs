using System.Buffers;
using System.Runtime.CompilerServices;
using RaftKv.Commands;
using RaftKv.Machine;
using RaftKv.Housekeeping;
using RaftKv.Leases;
using RaftKv.Node;
using RaftKv.Transactions;

namespace RaftKv.Calls;

/// <summary>
/// Brings commands into the log and their answers back. What fails in passing is tried again until the deadline; a write is applied once all the
/// same, for the machine knows it by its place in a session (<see cref="SessionStamp"/>).
/// </summary>
internal sealed class StoreProposer(IRaftNode node, RequestRules rules, StoreGuard guard, TimeSpan requestTimeout, long requestBytesMax)
{
    // Smaller commands are not counted, and never refused here.
    private const int LargeBytesMin = 16 * 1024;

    // A cluster that was just founded raises its format once its members have heard of each other.
    private static readonly TimeSpan _formatTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _formatPause = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan _pauseMin = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan _pauseMax = TimeSpan.FromMilliseconds(500);

    private readonly WriteSession _session = new(node.DrawNumber);
    private readonly WriterPool _writers = new();
    private volatile bool _hasWaited;

    // Of large commands that are encoded and have no answer yet.
    private long _largeBytes;

    /// <summary>Delays the first writes that read keys. It is set later, because it needs this object.</summary>
    public StartupExpiry? Startup { get; set; }

    /// <summary>The largest command.</summary>
    public int RequestBytesMax => rules.RequestBytesMax;

    /// <inheritdoc cref="StoreGuard.RefusesPuts"/>
    public bool RefusesPuts => guard.RefusesPuts;

    /// <summary>Runs an operation that may be sent, and throws what it was refused for.</summary>
    /// <exception cref="InvalidRequestException">It may not.</exception>
    public ValueTask<T> RunAsync<T>(Operation operation, CancellationToken cancellationToken)
        where T : OperationResult =>
        AskAsync(new OperationCommand(operation), operation, static result => (T)Accept(result).Operation!, cancellationToken);

    /// <summary>Runs a put that may be sent, and throws what it was refused for.</summary>
    /// <exception cref="InvalidRequestException">It may not.</exception>
    public ValueTask<PutResult> RunAsync(PutCommand put, CancellationToken cancellationToken) =>
        AskAsync(put, put.Operation, static result => (PutResult)Accept(result).Operation!, cancellationToken);

    /// <inheritdoc cref="KeyValueStore.OpenWriteSessionAsync"/>
    /// <remarks>
    /// Only this write says that its session is new. If those of the caller did, one that is sent again after the session was forgotten would
    /// begin it anew, and run twice.
    /// </remarks>
    public async ValueTask<long> OpenSessionAsync(CancellationToken cancellationToken)
    {
        await RequireAsync(MachineFormat.Second, cancellationToken).InPlace();
        SessionStamp first = new(node.DrawNumber() | 1, Slot: 0, Sequence: 1, IsNew: true);
        await AskAsync(new OperationCommand(Operation.Nested(Transaction.Always())), null, Accept, cancellationToken, first).InPlace();
        return first.Session;
    }

    /// <inheritdoc cref="KeyValueStore.WriteOnceAsync"/>
    public ValueTask<OperationResult?> RunOnceAsync(Operation operation, WriteId id, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(operation);
        if (id is not { Session: not 0, Slot: >= 0 and < SessionStamp.SlotsMax - 1, Sequence: > 0 })
            throw new ArgumentOutOfRangeException(nameof(id), id,
                "A write ID needs a session, a slot from 0 to 131,070 and a sequence of at least 1.");
        if (operation.HasTimeToLive)
            throw new InvalidRequestException(RequestError.Contradiction, "WriteOnceAsync does not support TimeToLive. Attach the key to a lease.");
        // The first slot has opened the session.
        SessionStamp stamp = new(id.Session, id.Slot + 1, id.Sequence, IsNew: false);
        return AskAsync(
            new OperationCommand(operation), operation,
            static result => result.Status == StoreStatus.SessionForgotten ? null : Accept(result).Operation, cancellationToken, stamp);
    }

    /// <summary>Runs a command, and throws what it was refused for.</summary>
    public ValueTask<StoreResult> RunAsync(StoreCommand command, CancellationToken cancellationToken) =>
        AskAsync(command, null, Accept, cancellationToken);

    /// <summary>Runs a command and returns what became of it.</summary>
    /// <exception cref="RaftKvException">It did not run, or nobody could be asked before the deadline whether it did.</exception>
    public ValueTask<StoreResult> AskAsync(StoreCommand command, CancellationToken cancellationToken) =>
        AskAsync(command, null, static result => result, cancellationToken);

    // All in one method: each that awaits another costs an object for every write. A remote caller brings his own place in a session.
    [AsyncMethodBuilder(typeof(ReplyBuilder<>))]
    private async ValueTask<T> AskAsync<T>(
        StoreCommand command, Operation? unjudged, Func<StoreResult, T> answer, CancellationToken cancellationToken, SessionStamp given = default)
    {
        bool isGiven = given.Session != 0;
        if (unjudged is not null)
            rules.Check(unjudged);
        guard.Admit(command);
        long start = node.Time.GetTimestamp();
        for (int round = 0; ; round++)
        {
            SessionStamp stamp = isGiven || node.Status.ActiveFormat.Machine < MachineFormat.Second ? given : _session.Take() ?? default;
            (bool wasAnswered, bool pauses) = (false, false);

            // The command's memory is this call's alone: the node copies it each time that it is asked.
            WireWriter writer = _writers.Take();
            int counted = 0;
            try
            {
                ReadOnlyMemory<byte> payload = Encode(command, writer, isGiven, ref stamp, ref counted);
                if (isGiven && stamp.Session == 0)
                    return answer(new StoreResult { Status = StoreStatus.SessionForgotten, Revision = 0, CompactedRevision = 0 });
                if (payload.Span[0] > node.Status.ActiveFormat.Machine)
                    await RequireAsync(payload.Span[0], cancellationToken).InPlace();
                if (Startup?.Delays(command) == true)
                    await Startup.WaitAsync(cancellationToken).InPlace();
                StoreResult result;
                bool mayHaveRun = false;
                try
                {
                    result = Read(await node.ProposeAsync(payload, cancellationToken).InPlace());
                }
                catch (RaftKvException failure) when (MayTryAgain(failure, stamp.Session != 0))
                {
                    (result, mayHaveRun) = await AskAgainAsync(payload, stamp, failure, start, cancellationToken).InPlace();
                }
                wasAnswered = result.Status != StoreStatus.SessionForgotten;
                if (!wasAnswered && !isGiven)
                    pauses = !_session.Renew(stamp.Session);
                if (IsFinal(result, payload, isGiven, mayHaveRun, start))
                {
                    command.Answered();
                    return answer(result);
                }

                // The caller may have reused its memory since the call returned.
                command = Decode(payload.ToArray());
            }
            finally
            {
                _writers.GiveBack(writer);
                if (counted > 0)
                    Interlocked.Add(ref _largeBytes, -counted);
                if (stamp.Session != 0 && !isGiven)
                    _session.Return(stamp, wasAnswered);
            }
            if (pauses && round > 0)
                await PauseAsync(_pauseMin, cancellationToken).InPlace();
        }
    }

    // False when the command has changed nothing and has no response to give, so that it is to be sent again as a new write.
    private bool IsFinal(in StoreResult result, ReadOnlyMemory<byte> payload, bool isGiven, bool mayHaveRun, long start)
    {
        bool isEvicted = result.Status == StoreStatus.SessionForgotten;
        if (isEvicted && mayHaveRun)
            throw Unknown("The write was retried in a session that the members do not know; it may have happened.", null);
        if (result is { Status: StoreStatus.AppliedUnanswered, Effect: WriteEffect.Unknown }
            && Decode(payload) is OperationCommand run && !TransactionWrites.AreCertain(run.Operation))
        {
            throw TooLarge("The transaction has run, but its response was too large to keep; it may have taken either branch.", WriteOutcome.Unknown);
        }
        if (isGiven || !(isEvicted || result is { Status: StoreStatus.AppliedUnanswered, Effect: WriteEffect.Unchanged }))
            return true;
        if (node.Time.GetElapsedTime(start) >= requestTimeout)
            throw Refusal(RaftKvError.Busy, "The cluster was too busy to run the write before the deadline; nothing was changed.");
        return false;
    }

    /// <summary>Runs a command that may run twice, once: what fails is for the caller to try again.</summary>
    public async ValueTask<StoreResult> TellAsync(StoreCommand command) =>
        Read(await node.ProposeAsync(CommandCodec.Write(command)).InPlace());

    /// <summary>
    /// Runs a command that may run twice, and whose answer nobody needs: returns once every later command, and every linearizable read, comes after
    /// it. What fails is for the caller to try again.
    /// </summary>
    public ValueTask CommitAsync(StoreCommand command) => node.CommitAsync(CommandCodec.Write(command));

    /// <summary>Returns once a format of the machine is active, which it is but for the first moments of a cluster and during upgrades.</summary>
    /// <exception cref="RaftKvException"><see cref="RaftKvError.FormatNotActive"/>: it is not.</exception>
    public async ValueTask RequireAsync(int format, CancellationToken cancellationToken)
    {
        if (format <= node.Status.ActiveFormat.Machine)
            return;
        await node.ReadBarrierAsync(cancellationToken).InPlace();
        long start = node.Time.GetTimestamp();
        while (format > node.Status.ActiveFormat.Machine)
        {
            if (_hasWaited || node.Time.GetElapsedTime(start) > _formatTime)
            {
                _hasWaited = true;
                string message = $"This operation needs format {format} of the store, but format {node.Status.ActiveFormat.Machine} is active. "
                    + "Upgrade all members, and activate the new format.";
                throw new RaftKvException(message, WriteOutcome.NotApplied, node.Leader) { Error = RaftKvError.FormatNotActive };
            }
            await PauseAsync(_formatPause, cancellationToken).InPlace();
            // Fails once it has.
            if (node.Stopped.IsCompleted)
                await node.ReadBarrierAsync(cancellationToken).InPlace();
        }
    }

    /// <summary>Throws what a command was refused for; else returns its result.</summary>
    public static StoreResult Accept(StoreResult result) => result.Status switch
    {
        StoreStatus.Applied => result,
        StoreStatus.Compacted => throw new CompactedException(result.RequestedRevision, result.CompactedRevision),
        StoreStatus.FutureRevision => throw new FutureRevisionException(result.RequestedRevision, result.Revision),
        StoreStatus.AnswerTooLarge => throw TooLarge($"The response would be larger than {AnswerSize.BytesMax} bytes; nothing was changed."),
        StoreStatus.AppliedUnanswered when result.Effect == WriteEffect.Unchanged => throw TooLarge(
            "The write has changed nothing, and its response was too large to keep.",
            inner: Refusal(RaftKvError.Busy, "Send it again as a new write.")),
        StoreStatus.AppliedUnanswered => throw TooLarge("The write has happened, but its response was too large to keep.", WriteOutcome.Applied),
        StoreStatus.GivenUp => throw new RaftKvException("A later write has reused this write's slot in its session.", WriteOutcome.Unknown),
        StoreStatus.LeaseNotFound => throw LeaseNotFound(result.RequestedRevision),
        StoreStatus.LeaseTaken => throw Refusal(RaftKvError.LeaseTaken, $"A lease with the ID {result.RequestedRevision} already exists."),
        StoreStatus.Alarmed => throw StoreGuard.Refusal((AlarmKind)result.RequestedRevision),
        StoreStatus.KeyNotFound => throw Refusal(
            RaftKvError.KeyNotFound, "The put has KeepsValue or KeepsLease set, but the key does not exist."),
        _ => throw Refusal(RaftKvError.Unspecified, "This version of the store does not know the command."),
    };

    public static RaftKvException LeaseNotFound(long id) =>
        Refusal(RaftKvError.LeaseNotFound, $"There is no lease {id}: it has expired, was revoked or was never granted.");

    // A request of the very largest size has no room for its place in a session, and goes without.
    private ReadOnlyMemory<byte> Encode(StoreCommand command, WireWriter writer, bool isGiven, ref SessionStamp stamp, ref int counted)
    {
        CommandCodec.Measure(command, writer, stamp);
        if (writer.Length > rules.RequestBytesMax && stamp.Session != 0)
        {
            if (!isGiven)
                _session.Return(stamp, wasAnswered: false);
            stamp = default;
            writer.Reuse();
            CommandCodec.Measure(command, writer, stamp);
        }
        rules.CheckSize(writer.Length);
        // It cannot wait for room: the caller may use its memory again once the call has returned.
        counted = writer.Length < LargeBytesMin ? 0 : (int)writer.Length;
        if (counted > 0 && Interlocked.Add(ref _largeBytes, counted) > requestBytesMax)
            throw Refusal(RaftKvError.Busy, "Large writes in flight are using all the memory that MemoryBudgetBytes allows for them. Try again.");
        return CommandCodec.Write(command, writer, stamp);
    }

    private async Task<(StoreResult Result, bool MayHaveRun)> AskAgainAsync(
        ReadOnlyMemory<byte> payload, SessionStamp stamp, RaftKvException failure, long start, CancellationToken cancellationToken)
    {
        bool isOnce = stamp.Session != 0;
        bool mayHaveRun = failure.Outcome == WriteOutcome.Unknown;
        for (TimeSpan pause = _pauseMin; ; pause = pause * 2 < _pauseMax ? pause * 2 : _pauseMax)
        {
            TimeSpan left = requestTimeout - node.Time.GetElapsedTime(start) - pause;
            if (left <= TimeSpan.Zero || !MayTryAgain(failure, isOnce))
                throw mayHaveRun && failure.Outcome == WriteOutcome.NotApplied ? Unknown(failure.Message, failure) : failure;
            await PauseAsync(pause, cancellationToken).InPlace();

            // The session may have been created and evicted since. A retry that created it again would be applied a second time.
            if (mayHaveRun && stamp.IsNew)
                payload = CommandCodec.Write(Decode(payload), stamp = stamp with { IsNew = false });
            try
            {
                Task<CommandResult> asked = node.ProposeAsync(payload, cancellationToken).AsTask();
                return (Read(await asked.WaitAsync(left, node.Time, cancellationToken).InPlace()), mayHaveRun);
            }
            catch (TimeoutException)
            {
                throw Unknown("The deadline passed; the write may still happen.", failure);
            }
            catch (RaftKvException again)
            {
                failure = again;
                mayHaveRun |= again.Outcome == WriteOutcome.Unknown;
            }
        }
    }

    // No longer than the member runs. A delay that is cancelled would go on in the process's pool, a wait for it goes on in place.
    private async ValueTask PauseAsync(TimeSpan length, CancellationToken cancellationToken) =>
        await Task.WhenAny(Task.Delay(length, node.Time, CancellationToken.None), node.Stopped).WaitAsync(cancellationToken).InPlace();

    // Others do not pass by themselves, or only another member can help.
    private static bool MayTryAgain(RaftKvException failure, bool isOnce) =>
        failure.Error is RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout
        && (isOnce || failure.Outcome == WriteOutcome.NotApplied);

    public static StoreCommand Decode(ReadOnlyMemory<byte> payload)
    {
        Invariant.Check(CommandCodec.TryRead(payload, MachineFormat.Newest, out StoreCommand? command) == OperationStatus.Done);
        return command!;
    }

    private static StoreResult Read(CommandResult applied)
    {
        Invariant.Check(ResultCodec.TryRead(applied.Payload, out StoreResult result) == OperationStatus.Done);
        return result;
    }

    private RaftKvException Unknown(string message, RaftKvException? inner) =>
        new(message, WriteOutcome.Unknown, node.Leader, inner) { Error = inner?.Error ?? RaftKvError.Timeout };

    private static RaftKvException TooLarge(string whatHappened, WriteOutcome outcome = WriteOutcome.NotApplied, Exception? inner = null) =>
        new($"{whatHappened} Request less data at once, or do not request the previous values.", outcome, inner: inner)
        {
            Error = RaftKvError.AnswerTooLarge,
        };

    private static RaftKvException Refusal(RaftKvError error, string message) => new(message, WriteOutcome.NotApplied) { Error = error };
}
