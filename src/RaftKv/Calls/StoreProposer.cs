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

    public WriteQueues Queues => queues;

    /// <summary>The maximum encoded size of a command.</summary>
    public int RequestBytesMax => validator.RequestBytesMax;

    /// <inheritdoc cref="SpaceAndAlarmGuard.RefusesPuts"/>
    public bool RefusesPuts => space.RefusesPuts;

    /// <summary>Validates and runs a put or another operation. Throws if the state machine rejects it.</summary>
    /// <exception cref="InvalidRequestException">The operation is invalid or exceeds a limit.</exception>
    public ValueTask<T> RunAsync<T>(StoreCommand command, CancellationToken cancellationToken)
        where T : OperationResult => ProposeAsync(Begin(command, cancellationToken), static result => (T)EnsureApplied(result).Operation!);

    /// <summary>Runs a transaction. Returns null without proposing it if it was held at a gate, and has become outdated meanwhile.</summary>
    public ValueTask<TransactionResult?> RunUnlessOutdatedAsync(Operation transaction, Func<bool> isOutdated) => ProposeAsync(
        Begin(new OperationCommand(transaction), default), static result => (TransactionResult?)EnsureApplied(result).Operation, isOutdated);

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
        OperationCommand empty = new(Operation.Nested(Transaction.Always()));
        await deadline.WithDeadline(ProposeAsync(Begin(empty, cancellationToken, firstStamp), EnsureApplied), WriteOutcome.NotApplied).InPlace();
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
            Begin(new OperationCommand(operation), cancellationToken, stamp),
            static result => result.Status == StoreCommandStatus.SessionEvicted ? null : EnsureApplied(result).Operation);
    }

    /// <summary>Runs a command. Throws if the state machine rejects it.</summary>
    public ValueTask<StoreResult> RunAsync(StoreCommand command, CancellationToken cancellationToken) =>
        ProposeAsync(Begin(command, cancellationToken), EnsureApplied);

    /// <summary>Runs a command and returns its result, even if the state machine rejects it.</summary>
    /// <exception cref="RaftKvException">The command did not run, or its outcome was still unknown at the deadline.</exception>
    public ValueTask<StoreResult> ProposeAsync(StoreCommand command, CancellationToken cancellationToken) =>
        ProposeAsync(Begin(command, cancellationToken), static result => result);

    /// <summary>
    /// Proposes an idempotent command whose result is not needed. Returns once the command is ordered before all later commands and linearizable
    /// reads. The caller retries on failure.
    /// </summary>
    public async ValueTask ProposeIgnoringResultAsync(StoreCommand command) =>
        await ProposeAsync(Begin(command, default, isRelease: true), static _ => true).InPlace();

    /// <summary>Proposes an idempotent command once, without a session, and ahead of the waiting writes. The caller retries on failure.</summary>
    public static async ValueTask<StoreResult> ProposeWithoutSessionAsync(IRaftNode member, StoreCommand command) =>
        DecodeResult(await member.ProposeAsync(CommandCodec.Encode(command)).InPlace());

    /// <inheritdoc cref="FormatActivationWaiter.WaitAsync"/>
    public ValueTask WaitForActiveFormatAsync(int format, CancellationToken cancellationToken) => formats.WaitAsync(format, cancellationToken);

    private PendingWrite Begin(StoreCommand command, CancellationToken token, WriteDeduplicationStamp stamp = default, bool isRelease = false) =>
        PendingWrite.Rent(command, queues, _session, stamp, isRelease, token);

    // Only the rare steps are async methods, because each of those allocates an object.
    [AsyncMethodBuilder(typeof(PooledTaskBuilder<>))]
    private async ValueTask<T> ProposeAsync<T>(PendingWrite write, Func<StoreResult, T> convertResult, Func<bool>? isOutdated = null)
    {
        using PendingWrite cleanup = write;
        if (write.IsRelease)
            write.Encode();
        else
            Validate(write);
        if ((write.Ticket = TryAdmit(write.Command, write.MeasuredBytes)) is null)
        {
            write.Ticket = await WaitForAdmissionAsync(write).InPlace();
            write.LacksSpace = !write.IsRelease && !space.TryAdmit(write.Command);
        }
        if (gates.MustHold(write))
        {
            await gates.HoldAsync(write, QueueOf(write.Command)).InPlace();
            if (isOutdated?.Invoke() == true)
                return default!;
        }
        if (write.IsRelease)
        {
            await SendAsync(write).InPlace();
            return default!;
        }
        for (bool wasRejected = false; TryStampAndEncode(write); wasRejected = true)
        {
            if (write.Deadline.HasPassed)
                throw queues.Timeout.CreateTimeoutError(WriteOutcome.NotApplied);
            (StoreResult result, bool mayHaveRun) = (default, false);
            try
            {
                result = DecodeResult(await SendAsync(write).InPlace());
            }
            catch (RaftKvException failure) when (CanRetry(write, failure))
            {
                (result, mayHaveRun) = await RetryAsync(write, failure).InPlace();
            }
            if (EndAttempt(write, result, mayHaveRun, wasRejected))
                return convertResult(result);
            write.DetachFromCaller();
        }
        return convertResult(new StoreResult { Status = StoreCommandStatus.SessionEvicted, Revision = 0, CompactedRevision = 0 });
    }

    private void Validate(PendingWrite write)
    {
        if (((write.Command as PutCommand)?.Operation ?? (write.Command as OperationCommand)?.Operation) is { } operation)
            validator.CheckTopLevelOperation(operation);
        write.LacksSpace = !space.TryAdmit(write.Command);
        write.Measure();
        validator.CheckRequestSize(write.MeasuredBytes);
        write.ReservedBytes = queues.ReserveMemory(write.MeasuredBytes);
    }

    // A caller that has chosen a lease's ID may already have sent other writes about that lease, so its grant keeps its place among them.
    private AdmissionQueue QueueOf(StoreCommand command) => command is GrantLeaseCommand { HasRandomId: true } ? queues.Grants : queues.Writes;

    private AdmissionTicket? TryAdmit(StoreCommand command, long bytes) =>
        (command is GrantLeaseCommand ? AdmissionTicket.TryJoinCurrent(queues.Writes) : null)
        ?? (RemoteCallerDeadline.IsCurrentCallTooLate(queues) ? null : QueueOf(command).TryEnter(bytes));

    private ValueTask<AdmissionTicket> WaitForAdmissionAsync(PendingWrite write)
    {
        AdmissionQueue queue = QueueOf(write.Command);
        AdmissionRequest request = new(write.MeasuredBytes, WriteQueues.KindOf(write.Command.CanGrowStore), write.Keys, write.Token);
        write.DetachFromCaller();
        return RemoteCallerDeadline.EnterAsync(queues, queue, request);
    }

    // A request close to the size limit has no room for a stamp, so it is sent without one. Returns false if its caller relies on that stamp.
    private bool TryStampAndEncode(PendingWrite write)
    {
        if (!write.HasCallerStamp && MachineFormat.HasSessions(node.Status.ActiveFormat.Machine))
            write.Stamp = _session.AcquireSlot() ?? default;
        if (write.Encode(write.Stamp).Length <= validator.RequestBytesMax || write.Stamp.SessionId == 0)
            return true;
        write.ReleaseStamp(hasResult: false);
        write.Encode();
        return !write.HasCallerStamp;
    }

    // The node keeps the order of its proposals, so later writes may follow as soon as it has this one.
    private ValueTask<CommandResult> SendAsync(PendingWrite write)
    {
        ValueTask<CommandResult> proposal = node.ProposeAdmittedAsync(write.Payload, write.Ticket!, completesOnCommit: write.IsRelease, write.Token);
        if (write.Stamp.CreatesSession)
            _session.OnCreationProposed(write.Stamp.SessionId);
        write.Place?.Dispose();
        return proposal;
    }

    // For failover, and for a leader that is busy with the writes of other members or groups. The window bounds how many writes retry.
    private async Task<(StoreResult Result, bool MayHaveRun)> RetryAsync(PendingWrite write, RaftKvException failure)
    {
        write.DetachFromCaller();
        bool mayHaveRun = failure.Outcome == WriteOutcome.Unknown;
        for (Backoff backoff = new(_retryPauseMin, _retryPauseMax); ;)
        {
            TimeSpan pause = backoff.NextDelay();
            if (write.Deadline.RemainingTime <= pause || !CanRetry(write, failure))
            {
                throw mayHaveRun && failure.Outcome == WriteOutcome.NotApplied
                    ? UnknownOutcomeError($"{failure.Message} An earlier attempt may still be applied.", failure)
                    : failure;
            }
            await node.PauseAsync(pause, write.Token).InPlace();
            if (write.Deadline.HasPassed)
                continue;

            // Clear CreatesSession. An earlier attempt may have created the session. If it was evicted since, recreating it would apply the write
            // twice.
            if (mayHaveRun && write.Stamp.CreatesSession)
                write.Encode(write.Stamp with { CreatesSession = false });
            try
            {
                return (DecodeResult(await SendAsync(write).InPlace()), mayHaveRun);
            }
            catch (RaftKvException retryFailure)
            {
                failure = retryFailure;
                mayHaveRun |= retryFailure.Outcome == WriteOutcome.Unknown;
            }
        }
    }

    // Other errors are permanent, or need another member. A write with an unknown outcome is safe to retry only with a session stamp.
    private static bool CanRetry(PendingWrite write, RaftKvException failure) =>
        failure.Error is RaftKvError.Busy or RaftKvError.NoLeader or RaftKvError.Timeout
        && (write.Stamp.SessionId != 0 || failure.Outcome == WriteOutcome.NotApplied);

    // Returns false if the command changed nothing and produced no usable response. It must then be proposed again as a new write.
    private bool EndAttempt(PendingWrite write, in StoreResult result, bool mayHaveRun, bool wasRejected)
    {
        bool isSessionEvicted = result.Status == StoreCommandStatus.SessionEvicted;
        if (isSessionEvicted && !write.HasCallerStamp)
            _session.ReplaceUnknownSession(write.Stamp.SessionId, wasRejected);
        write.ReleaseStamp(hasResult: !isSessionEvicted);
        if (isSessionEvicted && mayHaveRun)
        {
            throw UnknownOutcomeError(
                "The write cannot be retried safely, because the cluster no longer has its session; it may have happened.", null);
        }
        if (result is { Status: StoreCommandStatus.AppliedWithoutResponse, Effect: WriteEffect.Unknown }
            && DecodeCommand(write.Payload) is OperationCommand command && !TransactionWriteAnalyzer.AlwaysWrites(command.Operation))
        {
            throw ResponseTooLargeError(
                "The transaction has run, but its response was too large to keep; the transaction may have taken either branch.",
                WriteOutcome.Unknown);
        }
        if (write.HasCallerStamp
            || !(isSessionEvicted || result is { Status: StoreCommandStatus.AppliedWithoutResponse, Effect: WriteEffect.Unchanged }))
            return true;
        if (write.Deadline.HasPassed)
            throw NotAppliedError(RaftKvError.Busy, "The cluster was too busy to run the write before the deadline; nothing was changed.");
        return false;
    }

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
