using RaftKv.Calls;
using RaftKv.Commands;
using RaftKv.Node.Limits;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>
/// Writes the commands of one replica to the store in call order. One write is in flight at a time, and batches the commands that arrived during the
/// previous one. The store applies each write once, even if it is retried.
/// </summary>
internal sealed class ObjectCommandSender<TState>(
    ObjectHostServices host, ObjectKeyLayout keyLayout, ReplicaRoster roster, AppliedBytesCounter appliedCommands)
{
    private const int EntryBytesTarget = 128 * 1024;
    private const int LengthPrefixBytesMax = 4;

    // The bytes that the condition on the declarations adds to a request.
    private const int DeclarationConditionBytesMax = 192;
    private const int AttemptsMax = 16;

    // Calls beyond these limits are rejected as busy.
    private const int PendingCallsMax = 65_536;
    private const long PendingBytesMax = 32 * 1024 * 1024;

    private readonly Lock _lock = new();
    private readonly Queue<PendingObjectCall<TState>> _queuedCalls = new();
    private readonly SortedDictionary<long, SentEntry> _sentEntries = [];

    // An object can be slower than the store, so it has a window of its own. The limits above bound the waiters.
    private readonly AdmissionQueue _admission =
        host.Proposer.Queues.CreateQueue(waitingBytesMax: int.MaxValue, appliedCommands, new CommandAgeLimits(host).AtAdmission);
    private long _lastEntryId = roster.ReplicaId;
    private int _pendingCallCount;
    private long _pendingBytes;
    private SentEntry? _applyingEntry;
    private bool _isSendLoopRunning;
    private bool _isSendingEnabled;
    private RaftKvException? _stopReason;

    /// <summary>Whether any call is pending.</summary>
    public bool HasPendingCalls => Volatile.Read(ref _pendingCallCount) > 0;

    /// <summary>Queues a call, or fails it immediately if the sender is stopped or full.</summary>
    public void EnqueueCall(PendingObjectCall<TState> call)
    {
        call.StartedAt = host.Node.Time.GetTimestamp();
        RaftKvException? rejectionError;
        lock (_lock)
        {
            rejectionError = _stopReason ?? (_pendingCallCount < PendingCallsMax && _pendingBytes < PendingBytesMax ? null : BusyError());
            if (rejectionError is null)
                AdjustPendingTotals(call, 1);
        }
        if (rejectionError is not null)
            call.CompleteWith(CopyError(rejectionError, WriteOutcome.NotApplied));
        else if (call.SerializedCommand is not { } command || (call.Ticket = _admission.TryEnter(command.Length)) is not null)
            EnqueueAdmittedCall(call);
        else
            _ = EnqueueWhenAdmittedAsync(call, command.Length);
    }

    /// <inheritdoc cref="AdmissionQueue.WaitForEarlierWaitersAsync"/>
    public ValueTask WaitForEarlierCommandsAsync(CancellationToken cancellationToken) => _admission.WaitForEarlierWaitersAsync(cancellationToken);

    /// <summary>Completes when all commands so far have ended.</summary>
    public async Task DrainAsync(CancellationToken cancellationToken)
    {
        await WaitForEarlierCommandsAsync(cancellationToken).InPlace();
        PendingObjectCall<TState>[] calls;
        lock (_lock)
            calls = [.. _sentEntries.Values.SelectMany(static sentEntry => sentEntry.Calls), .. _queuedCalls];
        foreach (PendingObjectCall<TState> call in calls.Where(static call => call is { SerializedCommand: not null, IsCompleted: false }))
            await call.WhenEnded().OrCanceled(cancellationToken).InPlace();
    }

    /// <summary>Writes a migration, ahead of the calls that wait for <see cref="StartSending"/>.</summary>
    public async Task MigrateAsync(int targetVersion)
    {
        PendingObjectCall<TState, bool> call = new(null, static (_, _) => true, TaskCreationOptions.None) { MigrationTargetVersion = targetVersion };
        SentEntry sentEntry;
        lock (_lock)
        {
            if (_stopReason is not null)
                throw CopyError(_stopReason, WriteOutcome.NotApplied);
            sentEntry = _sentEntries[++_lastEntryId] = new SentEntry(_lastEntryId, [AdjustPendingTotals(call, 1)]);
        }
        await AppendOrFailEntryAsync(sentEntry).InPlace();
        await call.Task.InPlace();
    }

    /// <summary>Accepts calls again after <see cref="Stop"/>. They are queued until <see cref="StartSending"/>.</summary>
    public void AcceptCallsAgain()
    {
        lock (_lock)
            (_isSendingEnabled, _stopReason) = (false, null);
    }

    /// <summary>Keeps new calls in the queue until <see cref="StartSending"/>.</summary>
    public void PauseSending()
    {
        lock (_lock)
            _isSendingEnabled = false;
    }

    /// <summary>Starts sending. Call it once the replica follows the store, so that the replica sees every entry that is sent.</summary>
    public void StartSending()
    {
        lock (_lock)
            (_isSendingEnabled, _stopReason) = (true, null);
        StartSendLoopIfIdle();
    }

    /// <summary>
    /// Marks the entry that is being applied, so that its calls do not time out meanwhile. Returns those calls, or null if it has none on this
    /// replica.
    /// </summary>
    /// <param name="entryId">The entry's ID, or null when the replica has finished applying.</param>
    public List<PendingObjectCall<TState>>? MarkApplying(long? entryId)
    {
        lock (_lock)
        {
            _applyingEntry = entryId is null ? null : _sentEntries.GetValueOrDefault(entryId.Value);
            _applyingEntry?.Calls.ForEach(static call => call.Ticket?.HasResponse = true);
            return _applyingEntry?.Calls;
        }
    }

    /// <summary>
    /// Removes and returns an entry's calls, for the caller to complete. Returns null if another replica sent the entry or the calls have failed.
    /// </summary>
    public List<PendingObjectCall<TState>>? TakeCalls(long entryId)
    {
        lock (_lock)
        {
            if (!_sentEntries.Remove(entryId, out SentEntry? sentEntry))
                return null;
            foreach (PendingObjectCall<TState> call in sentEntry.Calls)
                AdjustPendingTotals(call, -1);
            return sentEntry.Calls;
        }
    }

    /// <summary>Lists the entries with pending calls, each with its key.</summary>
    public (long Id, ReadOnlyMemory<byte> Key)[] ListSentEntries()
    {
        lock (_lock)
            return [.. _sentEntries.Values.Where(static sentEntry => !sentEntry.Key.IsEmpty).Select(
                static sentEntry => (sentEntry.Id, sentEntry.Key))];
    }

    /// <summary>Fails the calls that have timed out.</summary>
    /// <param name="createError">Creates the error for calls that were never sent.</param>
    public void FailTimedOutCalls(Func<RaftKvException> createError)
    {
        List<PendingObjectCall<TState>> unsentCalls = TakeUnsentCalls(host.RequestTimeout);
        long[] unappliedEntryIds;
        PendingObjectCall<TState>[] overdueCalls;
        lock (_lock)
        {
            _applyingEntry?.WrittenAt = host.Node.Time.GetTimestamp();
            _applyingEntry?.Calls.ForEach(call => call.StartedAt = host.Node.Time.GetTimestamp());
            overdueCalls = [.. _sentEntries.Values.SelectMany(static sentEntry => sentEntry.Calls).Where(IsOverdue)];
            unappliedEntryIds = [.. _sentEntries.Where(sentEntry => sentEntry.Value.WrittenAt is { } writtenAt && HasTimedOut(writtenAt))
                .Select(static sentEntry => sentEntry.Key)];
        }
        unsentCalls.ForEach(call => call.CompleteWith(createError()));
        foreach (long entryId in unappliedEntryIds)
        {
            string message = $"The command is stored, but this replica of '{keyLayout.ObjectName}' did not learn in time whether it succeeded.";
            FailEntry(entryId, new RaftKvException(message, WriteOutcome.Unknown) { Error = RaftKvError.Timeout });
        }
        foreach (PendingObjectCall<TState> call in overdueCalls)
        {
            string message = $"The deadline passed; the command for '{keyLayout.ObjectName}' may still take effect.";
            call.CompleteWith(new RaftKvException(message, WriteOutcome.Unknown) { Error = RaftKvError.Timeout });
        }
    }

    /// <summary>Fails all pending calls, and rejects new ones until <see cref="AcceptCallsAgain"/>.</summary>
    public void Stop(RaftKvException reason)
    {
        List<PendingObjectCall<TState>> unsentCalls = [];
        long[] sentEntryIds;
        lock (_lock)
        {
            _stopReason = reason;
            while (_queuedCalls.TryDequeue(out PendingObjectCall<TState>? call))
                unsentCalls.Add(AdjustPendingTotals(call, -1));
            sentEntryIds = [.. _sentEntries.Keys];
        }
        unsentCalls.ForEach(call => call.CompleteWith(CopyError(reason, WriteOutcome.NotApplied)));
        // The outcome is unknown even for a stored command, because it may still throw or be skipped.
        foreach (long entryId in sentEntryIds)
            FailEntry(entryId, CopyError(reason, WriteOutcome.Unknown));
    }

    /// <summary>Copies an exception for one caller, so that callers do not share a stack trace.</summary>
    public static RaftKvException CopyError(RaftKvException reason, WriteOutcome outcome) =>
        new(reason.Message, outcome, reason.LeaderHint, reason.InnerException) { Error = reason.Error };

    private async Task EnqueueWhenAdmittedAsync(PendingObjectCall<TState> call, int commandBytes)
    {
        try
        {
            call.Ticket = await _admission.EnterAsync(commandBytes, AdmissionKind.Ordered, call.CancellationToken).InPlace();
            call.StartedAt = call.Ticket.StartedAt;
            EnqueueAdmittedCall(call);
        }
        catch (Exception refusal) when (call.Ticket is null)
        {
            lock (_lock)
                AdjustPendingTotals(call, -1);
            // The call's own registration reports a cancellation.
            if (refusal is not OperationCanceledException)
                call.CompleteWith(refusal);
        }
    }

    private void EnqueueAdmittedCall(PendingObjectCall<TState> call)
    {
        RaftKvException? stopReason;
        lock (_lock)
        {
            if ((stopReason = _stopReason) is null)
                _queuedCalls.Enqueue(call);
            else
                AdjustPendingTotals(call, -1);
        }
        if (stopReason is null)
            StartSendLoopIfIdle();
        else
            call.CompleteWith(CopyError(stopReason, WriteOutcome.NotApplied));
    }

    private void StartSendLoopIfIdle()
    {
        lock (_lock)
        {
            if (_isSendLoopRunning || !_isSendingEnabled)
                return;
            _isSendLoopRunning = true;
        }
        _ = RunSendLoopAsync();
    }

    private async Task RunSendLoopAsync()
    {
        while (EstimateNextBatchBytes() is { } batchBytes)
        {
            await SendNextBatchAsync(batchBytes).InPlace();
            // Further batches belong to other callers.
            AmbientContext.Clear();
            // Calls that have already waited stay in the queue while there is no leader, so that they time out as not applied.
            while (HasPendingCalls && host.Node is { Leader: null, Status.StopReason: null })
            {
                Task leaderWaitTask = await host.Node.WaitForLeaderAsync().WhenEnded().InPlace();
                if (leaderWaitTask.Exception?.InnerException is not RaftKvException { Error: RaftKvError.NoLeader })
                    break;
            }
        }
    }

    // The batch is formed after the store has admitted it, so that it omits the calls that were canceled or became late meanwhile.
    private async ValueTask SendNextBatchAsync(long batchBytes)
    {
        AmbientContext.ResumeFlow();
        AdmissionTicket? ticket = null;
        try
        {
            ticket = host.Proposer.Queues.Writes.TryEnter(batchBytes);
            bool mustWait = ticket is null;
            if (ticket is null)
            {
                AdmissionRequest request = new(batchBytes, AdmissionKind.Release, CommandKeyLister.OfRange(keyLayout.WatchedRange), default);
                ticket = await host.Proposer.Queues.Writes.EnterAsync(request, CancellationToken.None).InPlace();
            }
            if (mustWait || HasBacklog())
                RefuseLateCalls();
            ticket.ShareWithLaterSteps();
            if (TakeNextBatch() is { } sentEntry)
                await AppendOrFailEntryAsync(sentEntry).InPlace();
        }
        catch (Exception refusal) when (ticket is null)
        {
            if (TakeNextBatch() is { } refusedEntry)
                FailEntry(refusedEntry.Id, refusal);
        }
        finally
        {
            ticket?.Dispose();
        }
    }

    // Calls can also become late behind the object's own batches. Without a backlog, they have waited only for a leader or a paused process.
    private bool HasBacklog()
    {
        lock (_lock)
        {
            return _pendingBytes > EntryBytesTarget
                || (_queuedCalls.TryPeek(out PendingObjectCall<TState>? call) && call.Ticket?.Sample.Wait > TimeSpan.Zero);
        }
    }

    private void RefuseLateCalls() => TakeUnsentCalls(new CommandAgeLimits(host).AtSending()).ForEach(call => call.CompleteWith(BusyError()));

    private List<PendingObjectCall<TState>> TakeUnsentCalls(TimeSpan olderThan)
    {
        List<PendingObjectCall<TState>> calls = [];
        lock (_lock)
        {
            while (_queuedCalls.TryPeek(out PendingObjectCall<TState>? call) && host.Node.Time.GetElapsedTime(call.StartedAt) > olderThan)
            {
                // The command was never sent, so the window must not count it as a write that has timed out.
                call.Ticket?.LeaveWindow();
                calls.Add(AdjustPendingTotals(_queuedCalls.Dequeue(), -1));
            }
        }
        return calls;
    }

    private async ValueTask AppendOrFailEntryAsync(SentEntry sentEntry)
    {
        try
        {
            await AppendAsync(sentEntry).InPlace();
        }
        catch (RaftKvException unexpectedError)
            when (unexpectedError.Error is RaftKvError.Unspecified or RaftKvError.LeaseNotFound or RaftKvError.KeyNotFound)
        {
            // Only a member with a diverged store rejects this write with such an error. The other members may have applied it.
            FailEntry(sentEntry.Id, CopyError(unexpectedError, WriteOutcome.Unknown));
        }
        catch (RaftKvException responseLostError) when (responseLostError.Outcome == WriteOutcome.Applied)
        {
            // Report an unknown outcome: the transaction has run, but its condition may have been false.
            FailEntry(sentEntry.Id, CopyError(responseLostError, WriteOutcome.Unknown));
        }
        catch (Exception failure)
        {
            FailEntry(sentEntry.Id, failure);
        }
    }

    // The write is conditional on the declarations being unchanged since the commands were checked against them.
    private async ValueTask AppendAsync(SentEntry sentEntry)
    {
        // All attempts use one key. If this member's store has diverged, an attempt may fail here although the other members have applied it.
        byte[] key = keyLayout.EntryKey(host.RevisionSignal.Revision, sentEntry.Id);
        for (int attempt = 0; attempt < AttemptsMax; attempt++)
        {
            ReplicaRosterView rosterView = roster.CurrentView;
            if (rosterView.HasOtherBuilds)
                await new ReadThreadAwaitable(host.Node, default);
            if (BuildEntry(sentEntry, rosterView) is not { } entry)
                return;
            lock (_lock)
                sentEntry.Key = key;
            ReadOnlyMemory<byte> value = entry.Encode(key, !host.KeepsOldValues);
            // The snapshot of a checkpoint replaces the commands before it.
            using ReservedSpaceAccessScope? reserveScope =
                entry is { IsCheckpoint: true, PreviousCheckpointRevision: > ObjectLogEntry.HashRequestMarker
                    or ObjectLogEntry.SnapshotRequestMarker }
                    ? new(ReservedSpaceAccessReason.CleanupStep)
                    : null;
            Compare keyAbsentCondition = Compare.Version(KeyRange.Single(key)).Equal(0);
            Transaction guardedTransaction = value.Length > host.PayloadBytesMax - DeclarationConditionBytesMax
                ? Transaction.When(keyAbsentCondition)
                : Transaction.When(keyAbsentCondition, Compare.ModRevision(keyLayout.DeclarationKeys).Less(rosterView.Revision + 1));
            Operation write =
                Operation.Nested(guardedTransaction.Then(Operation.Put(key, value), Operation.Put(keyLayout.EntryCounterKey.Start, default)));
            // A command that is canceled while its batch is held at a gate must not be sent.
            if (await host.Proposer.RunUnlessOutdatedAsync(write, () => RemoveCalls(sentEntry, static call => call.IsCompleted)).InPlace()
                is not { } result)
                continue;
            if (!result.Succeeded)
            {
                await new ReadThreadAwaitable(host.Node, default);
                roster.Refresh();
                continue;
            }
            lock (_lock)
                sentEntry.WrittenAt = host.Node.Time.GetTimestamp();
            return;
        }
        throw BusyError();
    }

    // Fails the calls that a running replica could not read, and builds an entry from the rest. Returns null if no call remains.
    private ObjectLogEntry? BuildEntry(SentEntry sentEntry, ReplicaRosterView rosterView)
    {
        PendingObjectCall<TState>[] calls;
        lock (_lock)
            calls = _sentEntries.ContainsKey(sentEntry.Id) ? [.. sentEntry.Calls] : [];
        Dictionary<PendingObjectCall<TState>, string> rejectionReasonsByCall = [];
        foreach (PendingObjectCall<TState> call in rosterView.HasOtherBuilds ? calls : [])
        {
            if ((call.SerializedCommand is { } command
                ? roster.FindIncompatibility(rosterView, command)
                : roster.FindIncompatibility(rosterView, call.MigrationTargetVersion)) is { } reason)
                rejectionReasonsByCall[call] = reason;
        }
        if (rejectionReasonsByCall.Count > 0)
        {
            if (!RemoveCalls(sentEntry, rejectionReasonsByCall.ContainsKey))
                return null;
            calls = Array.FindAll(calls, call => !rejectionReasonsByCall.ContainsKey(call));
            foreach ((PendingObjectCall<TState> call, string reason) in rejectionReasonsByCall)
                call.CompleteWith(new RaftKvException(reason, WriteOutcome.NotApplied) { Error = RaftKvError.FormatNotActive });
        }
        return calls switch
        {
            [] => null,
            [{ SerializedCommand: null } singleCall] => new ObjectLogEntry
            {
                Commands = [],
                PreviousCheckpointRevision = singleCall.Revision,
                MigrationTargetVersion = singleCall.MigrationTargetVersion,
            },
            _ => new ObjectLogEntry { Commands = Array.ConvertAll(calls, static call => (ReadOnlyMemory<byte>)call.SerializedCommand) },
        };
    }

    // Returns false if no call matches, or if the entry has already failed.
    private bool RemoveCalls(SentEntry sentEntry, Predicate<PendingObjectCall<TState>> match)
    {
        lock (_lock)
        {
            HashSet<PendingObjectCall<TState>> removedCalls = _sentEntries.ContainsKey(sentEntry.Id) ? [.. sentEntry.Calls.FindAll(match)] : [];
            foreach (PendingObjectCall<TState> call in removedCalls)
                AdjustPendingTotals(call, -1);
            if (sentEntry.Calls.RemoveAll(removedCalls.Contains) > 0 && sentEntry.Calls.Count == 0)
                _sentEntries.Remove(sentEntry.Id);
            return removedCalls.Count > 0;
        }
    }

    // If there is nothing to send, clears _isSendLoopRunning and returns null.
    private long? EstimateNextBatchBytes()
    {
        lock (_lock)
        {
            _isSendLoopRunning = _isSendingEnabled && _queuedCalls.Count > 0;
            return _isSendLoopRunning
                ? Math.Max(_queuedCalls.Peek().SerializedCommand?.Length ?? 0, Math.Min(_pendingBytes, EntryBytesTarget))
                : null;
        }
    }

    // Takes the next batch of commands, or a single checkpoint.
    private SentEntry? TakeNextBatch()
    {
        lock (_lock)
        {
            List<PendingObjectCall<TState>> calls = [];
            long bytesLeft = Math.Min(EntryBytesTarget, host.PayloadBytesMax - DeclarationConditionBytesMax);
            while (_isSendingEnabled && _queuedCalls.TryPeek(out PendingObjectCall<TState>? call))
            {
                if (call.IsCompleted)
                {
                    AdjustPendingTotals(_queuedCalls.Dequeue(), -1);
                    continue;
                }
                bytesLeft -= call.SerializedCommand is { } command ? command.Length + LengthPrefixBytesMax : int.MaxValue;
                if (bytesLeft < 0 && calls.Count > 0)
                    break;
                calls.Add(_queuedCalls.Dequeue());
            }
            return calls.Count > 0 ? _sentEntries[++_lastEntryId] = new SentEntry(_lastEntryId, calls) : null;
        }
    }

    private void FailEntry(long entryId, Exception failure)
    {
        foreach (PendingObjectCall<TState> call in TakeCalls(entryId) ?? [])
            call.CompleteWith(failure is RaftKvException error ? CopyError(error, error.Outcome) : failure);
    }

    private PendingObjectCall<TState> AdjustPendingTotals(PendingObjectCall<TState> call, int sign)
    {
        (_pendingCallCount, _pendingBytes) = (_pendingCallCount + sign, _pendingBytes + (sign * (call.SerializedCommand?.Length ?? 0)));
        if (sign < 0)
            call.Ticket?.Dispose();
        return call;
    }

    private bool HasTimedOut(long startedAt) => host.Node.Time.GetElapsedTime(startedAt) > host.RequestTimeout;

    // The margin lets a write that was sent at once report its own failure, whose outcome may be more precise.
    private bool IsOverdue(PendingObjectCall<TState> call) =>
        call is { SerializedCommand: not null, IsCompleted: false } && host.Node.Time.GetElapsedTime(call.StartedAt) > host.RequestTimeout * 1.05;

    private RaftKvException BusyError() =>
        new($"Too many commands are waiting for the replicated object '{keyLayout.ObjectName}'; try again.",
            WriteOutcome.NotApplied) { Error = RaftKvError.Busy };

    private sealed class SentEntry(long entryId, List<PendingObjectCall<TState>> calls)
    {
        public long Id => entryId;

        public List<PendingObjectCall<TState>> Calls => calls;

        public ReadOnlyMemory<byte> Key { get; set; }

        /// <summary>When the store acknowledged the entry.</summary>
        public long? WrittenAt { get; set; }
    }
}
