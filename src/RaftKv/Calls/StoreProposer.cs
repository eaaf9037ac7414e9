using System.Buffers;
using System.Runtime.CompilerServices;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Node.Limits;
using RaftKv.Node.Threads;
using RaftKv.Transactions;

namespace RaftKv.Calls;

/// <summary>
/// Proposes commands and returns their results. Transient failures are retried until the deadline. A retried write is applied only once, because the
/// state machine recognizes its <see cref="WriteDeduplicationStamp"/>.
/// </summary>
internal sealed class StoreProposer(
    IStoreNode node, StoreRequestValidator validator, SpaceAndAlarmGuard space, WriteQueues queues, FormatActivationWaiter formats,
    WriteGates gates)
{
    private static readonly TimeSpan _retryPauseMin = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan _retryPauseMax = TimeSpan.FromMilliseconds(500);

    private readonly WriteSession _session = new(node.DrawNumber);
    private readonly FieldWriterPool _writerPool = new();

    public WriteQueues Queues => queues;

    /// <summary>The maximum encoded size of a command.</summary>
    public int RequestBytesMax => validator.RequestBytesMax;

    /// <inheritdoc cref="SpaceAndAlarmGuard.RefusesPuts"/>
    public bool RefusesPuts => space.RefusesPuts;

    /// <summary>Validates and runs an operation. Throws if the state machine rejects it.</summary>
    /// <exception cref="InvalidRequestException">The operation is invalid or exceeds a limit.</exception>
    public ValueTask<T> RunAsync<T>(Operation operation, CancellationToken cancellationToken)
        where T : OperationResult =>
        ProposeAsync(new OperationCommand(operation), operation, static result => (T)EnsureApplied(result).Operation!, cancellationToken);

    /// <summary>Runs a transaction. Returns null without proposing it if it was held at a gate, and has become outdated meanwhile.</summary>
    public ValueTask<TransactionResult?> RunUnlessOutdatedAsync(Operation transaction, Func<bool> isOutdated) => ProposeAsync(
        new OperationCommand(transaction), transaction, static result => (TransactionResult?)EnsureApplied(result).Operation, default,
        isOutdated: isOutdated);

    /// <summary>Validates and runs a put. Throws if the state machine rejects it.</summary>
    /// <exception cref="InvalidRequestException">The put is invalid or exceeds a limit.</exception>
    public ValueTask<PutResult> RunAsync(PutCommand put, CancellationToken cancellationToken) =>
        ProposeAsync(put, put.Operation, static result => (PutResult)EnsureApplied(result).Operation!, cancellationToken);

    /// <inheritdoc cref="KeyValueStore.OpenWriteSessionAsync"/>
    /// <remarks>
    /// Only this empty write may create the session. If the caller's writes could, a retry after the session's eviction would recreate the session
    /// and be applied twice.
    /// </remarks>
    public async ValueTask<long> OpenSessionAsync(CancellationToken cancellationToken)
    {
        StoreCallDeadline deadline = queues.Timeout.StartDeadline();
        await WaitForActiveFormatAsync(MachineFormat.FirstWithSessions, cancellationToken).InPlace();
        WriteDeduplicationStamp firstStamp = new(node.DrawNumber() | 1, Slot: 0, Sequence: 1, CreatesSession: true);
        OperationCommand emptyCommand = new(Operation.Nested(Transaction.Always()));
        await deadline.WithDeadline(
            ProposeAsync(emptyCommand, null, EnsureApplied, cancellationToken, firstStamp), WriteOutcome.NotApplied).InPlace();
        return firstStamp.SessionId;
    }

    /// <inheritdoc cref="KeyValueStore.WriteOnceAsync"/>
    public ValueTask<OperationResult?> RunDeduplicatedAsync(Operation operation, WriteId id, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(operation);
        if (id is not { Session: not 0, Slot: >= 0 and < WriteDeduplicationStamp.InFlightWritesMax - 1, Sequence: > 0 })
        {
            throw new ArgumentOutOfRangeException(nameof(id), id,
                "A write ID needs a session, a slot from 0 to 131,070 and a sequence of at least 1.");
        }
        if (operation.HasTimeToLive)
            throw new InvalidRequestException(RequestError.Contradiction, "WriteOnceAsync does not support TimeToLive. Attach the key to a lease.");
        // Slot 0 is reserved for the write that opened the session.
        WriteDeduplicationStamp stamp = new(id.Session, id.Slot + 1, id.Sequence, CreatesSession: false);
        return ProposeAsync(
            new OperationCommand(operation), operation,
            static result => result.Status == StoreCommandStatus.SessionEvicted ? null : EnsureApplied(result).Operation, cancellationToken, stamp);
    }

    /// <summary>Runs a command. Throws if the state machine rejects it.</summary>
    public ValueTask<StoreResult> RunAsync(StoreCommand command, CancellationToken cancellationToken) =>
        ProposeAsync(command, null, EnsureApplied, cancellationToken);

    /// <summary>Runs a command and returns its result, even if the state machine rejects it.</summary>
    /// <exception cref="RaftKvException">The command did not run, or its outcome was still unknown at the deadline.</exception>
    public ValueTask<StoreResult> ProposeAsync(StoreCommand command, CancellationToken cancellationToken) =>
        ProposeAsync(command, null, static result => result, cancellationToken);

    // Kept as one method, because each nested async call would allocate an object per write. A remote caller supplies its own stamp in `callerStamp`.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<T> ProposeAsync<T>(
        StoreCommand command, Operation? operationToValidate, Func<StoreResult, T> convertResult, CancellationToken cancellationToken,
        WriteDeduplicationStamp callerStamp = default, Func<bool>? isOutdated = null)
    {
        bool hasCallerStamp = callerStamp.SessionId != 0;
        if (operationToValidate is not null)
            validator.CheckTopLevelOperation(operationToValidate);
        bool hasSpace = space.TryAdmit(command);
        // This call owns the buffer and can return it to the pool, because the node copies the payload on each proposal.
        FieldWriter writer = _writerPool.Rent();
        CommandCodec.MeasureEncodedSize(command, writer);
        validator.CheckRequestSize(writer.Length);
        long reservedBytes = queues.ReserveMemory(writer.Length);
        AdmissionTicket? ticket = null;
        IDisposable? placeAtGates = null;
        WriteDeduplicationStamp stamp = default;
        try
        {
            if ((ticket = TryEnter(command, writer.Length)) is null)
            {
                ValueTask<AdmissionTicket> admissionTask = CopyAndEnterAsync(ref command!, writer, out ReadOnlyMemory<byte> copy, cancellationToken);
                operationToValidate = null;
                ticket = await admissionTask.InPlace();
                writer = _writerPool.Rent();
                hasSpace = space.TryAdmit(command ??= DecodeCommand(copy));
            }
            if (FindGatedWrite(ref command, writer, hasSpace, hasCallerStamp) is { } gatedWrite)
                (ticket, placeAtGates) = await gates.HoldAsync(gatedWrite, ticket, QueueOf(command), cancellationToken).InPlace();
            if (placeAtGates is not null && isOutdated?.Invoke() == true)
                return default!;
            for (int attempt = 0; ; attempt++)
            {
                ReadOnlyMemory<byte> payload = StampAndEncode(command, writer, callerStamp, ref stamp);
                if (hasCallerStamp && stamp.SessionId == 0)
                    return convertResult(new StoreResult { Status = StoreCommandStatus.SessionEvicted, Revision = 0, CompactedRevision = 0 });
                ThrowIfLate(ticket);
                StoreResult result;
                bool mayHaveRun = false;
                try
                {
                    result = DecodeResult(await SendAsync(payload, stamp, ticket, placeAtGates, cancellationToken).InPlace());
                }
                catch (RaftKvException failure) when (CanRetry(failure, stamp.SessionId != 0))
                {
                    (result, mayHaveRun) = await RetryAsync(payload, stamp, failure, ticket, cancellationToken).InPlace();
                }
                if (!hasCallerStamp)
                    ReleaseSlotAfterResponse(ref stamp, hasResult: result.Status != StoreCommandStatus.SessionEvicted, isRetry: attempt > 0);
                if (IsFinalResult(result, payload, hasCallerStamp, mayHaveRun, ticket))
                {
                    command.OnCompleted();
                    return convertResult(result);
                }
                // Retry from a copy of the payload, because the caller may already have reused the command's buffers.
                command = DecodeCommand(payload.ToArray());
            }
        }
        finally
        {
            _writerPool.Return(writer);
            queues.ReleaseMemory(reservedBytes);
            if (stamp.SessionId != 0 && !hasCallerStamp)
                _session.ReleaseSlot(stamp, hasResult: false);
            placeAtGates?.Dispose();
            ticket?.Dispose();
        }
    }

    // A caller that has chosen a lease's ID may already have sent other writes about that lease, so its grant keeps its place among them.
    private AdmissionQueue QueueOf(StoreCommand command) => command is GrantLeaseCommand { HasRandomId: true } ? queues.Grants : queues.Writes;

    private AdmissionTicket? TryEnter(StoreCommand command, long bytes) =>
        (command is GrantLeaseCommand ? AdmissionTicket.TryJoinCurrent(queues.Writes) : null) ?? QueueOf(command).TryEnter(bytes);

    // Clears the command, so that a waiter holds only its copy, and not also the caller's buffers. A lease's command has none.
    private ValueTask<AdmissionTicket> CopyAndEnterAsync(
        ref StoreCommand? command, FieldWriter measuredWriter, out ReadOnlyMemory<byte> copy, CancellationToken cancellationToken)
    {
        copy = CommandCodec.Encode(command!, measuredWriter);
        LazyWriteKeys keys = command is RevokeLeaseCommand ? CommandKeyLister.OfCommand(command) : CommandKeyLister.OfEncoded(measuredWriter);
        AdmissionRequest request = new(copy.Length, WriteQueues.KindOf(command!.CanGrowStore), keys, cancellationToken);
        ValueTask<AdmissionTicket> admissionTask = RemoteCallerDeadline.EnterAsync(queues, QueueOf(command), request);
        command.OnCompleted();
        command = command is GrantLeaseCommand or RevokeLeaseCommand ? command : null;
        return admissionTask;
    }

    // Returns null if the command can be proposed now. Otherwise replaces it with a copy, because the caller may reuse its buffers.
    private GatedWrite? FindGatedWrite(ref StoreCommand command, FieldWriter writer, bool hasSpace, bool hasCallerStamp)
    {
        int format = hasCallerStamp ? MachineFormat.FirstWithSessions : MachineFormat.First;
        if (!formats.IsActive(MachineFormat.Newest))
        {
            writer.Reset();
            CommandCodec.MeasureEncodedSize(command, writer);
            format = Math.Max(format, CommandCodec.Encode(command, writer).Span[0]);
        }
        if (hasSpace && !gates.IsClosedFor(command, format) && !gates.HoldsEarlierWriteFor(command))
            return null;
        ReadOnlyMemory<byte> copy = CommandCodec.Encode(command);
        command.OnCompleted();
        command = command is GrantLeaseCommand or RevokeLeaseCommand ? command : DecodeCommand(copy);
        return new GatedWrite(command, copy.Length, format, hasSpace);
    }

    private void ThrowIfLate(AdmissionTicket ticket)
    {
        if (ticket.RemainingTime <= TimeSpan.Zero)
            throw queues.Timeout.CreateTimeoutError(WriteOutcome.NotApplied);
    }

    // The node keeps the order of its proposals, so later writes may follow as soon as it has this one.
    private ValueTask<CommandResult> SendAsync(
        ReadOnlyMemory<byte> payload, in WriteDeduplicationStamp stamp, AdmissionTicket ticket, IDisposable? placeAtGates, CancellationToken token)
    {
        ValueTask<CommandResult> proposal = node.ProposeAdmittedAsync(payload, ticket, completesOnCommit: false, token);
        if (stamp.CreatesSession)
            _session.OnCreationProposed(stamp.SessionId);
        placeAtGates?.Dispose();
        return proposal;
    }

    private void ReleaseSlotAfterResponse(ref WriteDeduplicationStamp stamp, bool hasResult, bool isRetry)
    {
        if (!hasResult)
            _session.ReplaceUnknownSession(stamp.SessionId, isRetry);
        if (stamp.SessionId != 0)
            _session.ReleaseSlot(stamp, hasResult);
        stamp = default;
    }

    // Returns false if the command changed nothing and produced no usable response. It must then be proposed again as a new write.
    private bool IsFinalResult(in StoreResult result, ReadOnlyMemory<byte> payload, bool hasCallerStamp, bool mayHaveRun, AdmissionTicket ticket)
    {
        bool isSessionEvicted = result.Status == StoreCommandStatus.SessionEvicted;
        if (isSessionEvicted && mayHaveRun)
        {
            throw UnknownOutcomeError(
                "The write cannot be retried safely, because the cluster no longer has its session; it may have happened.", null);
        }
        if (result is { Status: StoreCommandStatus.AppliedWithoutResponse, Effect: WriteEffect.Unknown }
            && DecodeCommand(payload) is OperationCommand operationCommand && !TransactionWriteAnalyzer.AlwaysWrites(operationCommand.Operation))
        {
            throw ResponseTooLargeError(
                "The transaction has run, but its response was too large to keep; the transaction may have taken either branch.",
                WriteOutcome.Unknown);
        }
        if (hasCallerStamp || !(isSessionEvicted || result is { Status: StoreCommandStatus.AppliedWithoutResponse, Effect: WriteEffect.Unchanged }))
            return true;
        if (ticket.RemainingTime <= TimeSpan.Zero)
            throw NotAppliedError(RaftKvError.Busy, "The cluster was too busy to run the write before the deadline; nothing was changed.");
        return false;
    }

    /// <summary>Proposes an idempotent command once, without a session, and ahead of the waiting writes. The caller retries on failure.</summary>
    public static async ValueTask<StoreResult> ProposeWithoutSessionAsync(IRaftNode member, StoreCommand command) =>
        DecodeResult(await member.ProposeAsync(CommandCodec.Encode(command)).InPlace());

    /// <summary>
    /// Proposes an idempotent command whose result is not needed. Returns once the command is ordered before all later commands and linearizable
    /// reads. The caller retries on failure.
    /// </summary>
    public async ValueTask ProposeIgnoringResultAsync(StoreCommand command)
    {
        FieldWriter writer = new();
        CommandCodec.MeasureEncodedSize(command, writer);
        ReadOnlyMemory<byte> payload = CommandCodec.Encode(command, writer);
        AdmissionTicket ticket = queues.Writes.TryEnter(writer.Length)
            ?? await queues.Writes.EnterAsync(new(writer.Length, AdmissionKind.Release, CommandKeyLister.OfEncoded(writer), default), default)
                .InPlace();
        try
        {
            IDisposable? placeAtGates = null;
            if (gates.HoldsEarlierWriteFor(command))
            {
                GatedWrite gatedWrite = new(command, payload.Length, MachineFormat.First, HasSpace: true);
                (ticket, placeAtGates) = await gates.HoldAsync(gatedWrite, ticket, queues.Writes, CancellationToken.None).InPlace();
            }
            ValueTask<CommandResult> proposal;
            using (placeAtGates)
                proposal = node.ProposeAdmittedAsync(payload, ticket, completesOnCommit: true, CancellationToken.None);
            await proposal.InPlace();
        }
        finally
        {
            ticket.Dispose();
        }
    }

    /// <inheritdoc cref="FormatActivationWaiter.WaitAsync"/>
    public ValueTask WaitForActiveFormatAsync(int format, CancellationToken cancellationToken) => formats.WaitAsync(format, cancellationToken);

    /// <summary>Returns the result if the command was applied. Otherwise throws the exception for its status.</summary>
    public static StoreResult EnsureApplied(StoreResult result) => result.Status switch
    {
        StoreCommandStatus.Applied => result,
        StoreCommandStatus.Compacted => throw new CompactedException(result.RejectionDetail, result.CompactedRevision),
        StoreCommandStatus.FutureRevision => throw new FutureRevisionException(result.RejectionDetail, result.Revision),
        StoreCommandStatus.AnswerTooLarge => throw ResponseTooLargeError(
            $"The response would be larger than {ResponseSizeCalculator.BytesMax} bytes; nothing was changed."),
        StoreCommandStatus.AppliedWithoutResponse when result.Effect == WriteEffect.Unchanged => throw ResponseTooLargeError(
            "The write has changed nothing. Its response is unavailable, because it was too large to keep.",
            inner: NotAppliedError(RaftKvError.Busy, "Send it again as a new write.")),
        StoreCommandStatus.AppliedWithoutResponse => throw ResponseTooLargeError(
            "The write has happened, but its response was too large to keep.", WriteOutcome.Applied),
        StoreCommandStatus.AbandonedBySender => throw new RaftKvException(
            "A later write has reused this write's session slot, so the result of this write is no longer available.", WriteOutcome.Unknown),
        StoreCommandStatus.LeaseNotFound => throw LeaseNotFoundError(result.RejectionDetail),
        StoreCommandStatus.LeaseTaken => throw NotAppliedError(
            RaftKvError.LeaseTaken, $"A lease with the ID {result.RejectionDetail} already exists."),
        StoreCommandStatus.RejectedByAlarm => throw SpaceAndAlarmGuard.CreateAlarmError((AlarmKind)result.RejectionDetail),
        StoreCommandStatus.KeyNotFound => throw NotAppliedError(
            RaftKvError.KeyNotFound, "The put has KeepsValue or KeepsLease set, but the key does not exist."),
        _ => throw NotAppliedError(RaftKvError.Unspecified, "This version of the store does not support the command."),
    };

    public static RaftKvException LeaseNotFoundError(long id) =>
        NotAppliedError(RaftKvError.LeaseNotFound, $"There is no lease {id}: it has expired, was revoked or was never granted.");

    // A request close to the size limit has no room for its session stamp, so it is sent without one.
    private ReadOnlyMemory<byte> StampAndEncode(
        StoreCommand command, FieldWriter writer, in WriteDeduplicationStamp callerStamp, ref WriteDeduplicationStamp stamp)
    {
        bool hasCallerStamp = callerStamp.SessionId != 0;
        stamp = hasCallerStamp || !MachineFormat.HasSessions(node.Status.ActiveFormat.Machine) ? callerStamp : _session.AcquireSlot() ?? default;
        writer.Reset();
        CommandCodec.MeasureEncodedSize(command, writer, stamp);
        if (writer.Length > validator.RequestBytesMax && stamp.SessionId != 0)
        {
            if (!hasCallerStamp)
                _session.ReleaseSlot(stamp, hasResult: false);
            stamp = default;
            writer.Reset();
            CommandCodec.MeasureEncodedSize(command, writer, stamp);
        }
        return CommandCodec.Encode(command, writer, stamp);
    }

    // For failover, and for a leader that is busy with the writes of other members or groups. The window bounds how many writes retry.
    private async Task<(StoreResult Result, bool MayHaveRun)> RetryAsync(
        ReadOnlyMemory<byte> payload, WriteDeduplicationStamp stamp, RaftKvException failure, AdmissionTicket ticket,
        CancellationToken cancellationToken)
    {
        bool hasSession = stamp.SessionId != 0;
        bool mayHaveRun = failure.Outcome == WriteOutcome.Unknown;
        for (Backoff backoff = new(_retryPauseMin, _retryPauseMax); ;)
        {
            TimeSpan pause = backoff.NextDelay();
            if (ticket.RemainingTime <= pause || !CanRetry(failure, hasSession))
            {
                throw mayHaveRun && failure.Outcome == WriteOutcome.NotApplied
                    ? UnknownOutcomeError($"{failure.Message} An earlier attempt may still be applied.", failure)
                    : failure;
            }
            await node.PauseAsync(pause, cancellationToken).InPlace();
            if (ticket.RemainingTime <= TimeSpan.Zero)
                continue;

            // Clear CreatesSession. An earlier attempt may have created the session. If it was evicted since, recreating it would apply the write
            // twice.
            if (mayHaveRun && stamp.CreatesSession)
                payload = CommandCodec.Encode(DecodeCommand(payload), stamp = stamp with { CreatesSession = false });
            try
            {
                CommandResult result = await node.ProposeAdmittedAsync(payload, ticket, completesOnCommit: false, cancellationToken).InPlace();
                return (DecodeResult(result), mayHaveRun);
            }
            catch (RaftKvException retryFailure)
            {
                failure = retryFailure;
                mayHaveRun |= retryFailure.Outcome == WriteOutcome.Unknown;
            }
        }
    }

    // Other errors are permanent, or need another member. A write with an unknown outcome is safe to retry only with a session stamp.
    private static bool CanRetry(RaftKvException failure, bool hasSession) =>
        failure.Error is RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout
        && (hasSession || failure.Outcome == WriteOutcome.NotApplied);

    public static StoreCommand DecodeCommand(ReadOnlyMemory<byte> payload)
    {
        Invariant.Check(CommandCodec.TryDecode(payload, MachineFormat.Newest, out StoreCommand? command) == OperationStatus.Done);
        return command!;
    }

    private static StoreResult DecodeResult(CommandResult commandResult)
    {
        Invariant.Check(ResultCodec.TryDecode(commandResult.Payload, out StoreResult result) == OperationStatus.Done);
        return result;
    }

    private RaftKvException UnknownOutcomeError(string message, RaftKvException? inner) =>
        new(message, WriteOutcome.Unknown, node.Leader, inner) { Error = inner?.Error ?? RaftKvError.Timeout };

    private static RaftKvException ResponseTooLargeError(
        string description, WriteOutcome outcome = WriteOutcome.NotApplied, Exception? inner = null) =>
        new($"{description} Request less data at once, or do not request the previous values.", outcome, inner: inner)
        {
            Error = RaftKvError.AnswerTooLarge,
        };

    private static RaftKvException NotAppliedError(RaftKvError error, string message) => new(message, WriteOutcome.NotApplied) { Error = error };
}
