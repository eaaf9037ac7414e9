using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Runs one group on the loop: feeds its driver, replaces it after a repair, and signals its end. Only the loop calls it.</summary>
/// <param name="createDriver">Creates a driver from the log: at startup, and again after a repair or rebuild.</param>
/// <param name="beginApply">See <see cref="StateMachineRunner.ScheduleOrReturnApplyWork"/>.</param>
/// <param name="status">Publishes the group's status.</param>
/// <param name="memory">The group's share of the memory for entries.</param>
/// <param name="leaseClock">The clock for lease reads, or null if they are disabled.</param>
/// <param name="testHooks">Null outside a simulation.</param>
internal sealed class GroupDriverRunner(
    Func<NodeDriver> createDriver, Func<bool, IInlinableWorkItem?> beginApply, GroupStatusReporter status, GroupMemoryShare memory,
    LeaderLeaseClock? leaseClock, INodeTestHooks? testHooks = null)
{
    private const long MissedTicksMax = 20_000;

    private readonly StartupReplayTracker _startupReplayTracker = new();
    private readonly TaskCompletionSource _stopCompletion = new();
    private readonly TaskCompletionSource _handOverCompletion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private NodeDriver _driver = createDriver();
    private ApplicationDrainStartedInput? _drainRequest;

    // Whether the last pump found the member ready and without work, and only messages have been handled since.
    private bool _isIdle;
    private bool _isRecovered;

    /// <summary>The current driver. Only the loop may use it.</summary>
    public NodeDriver Driver => _driver;

    public InputDeferrer Deferrer { get; } = new();

    /// <summary>Where <see cref="GroupInputSorter"/> last kept this group.</summary>
    public int SorterIndex { get; set; }

    /// <inheritdoc cref="GroupMemoryShare.IsWaiting"/>
    public bool IsWaitingForMemory => memory.IsWaiting(_driver);

    /// <summary>Whether the group is in the loop's queue of groups that wait for memory.</summary>
    public bool IsInMemoryWaitQueue { get; set; }

    /// <summary>Why the driver stopped, or null while it runs.</summary>
    public RaftKvException? StopReason => _driver.StopReason;

    /// <summary>Completes when the driver has stopped. It rejects later inputs.</summary>
    public Task WhenStopped => _stopCompletion.Task;

    /// <summary>
    /// Completes when a draining member has handed over its leadership and voter role as far as possible, or the driver has stopped.
    /// </summary>
    public Task WhenRolesHandedOver => _handOverCompletion.Task;

    /// <inheritdoc cref="StartupReplayTracker.Completion"/>
    public Task WhenRecovered => _startupReplayTracker.Completion;

    /// <summary>Handles an input, after those that were deferred. The caller must call <see cref="Pump"/> afterwards.</summary>
    public void Handle(NodeInput input)
    {
        _drainRequest ??= input as ApplicationDrainStartedInput;
        try
        {
            foreach (NodeInput deferredInput in Deferrer.Inputs)
                Dispatch(deferredInput);
        }
        finally
        {
            Deferrer.OnHandled(input);
        }
        Dispatch(input);
    }

    /// <summary>Dispatches the work that results from the inputs.</summary>
    /// <returns>A quick command that the caller must apply or schedule, or null.</returns>
    public IInlinableWorkItem? Pump()
    {
        IInlinableWorkItem? inlineWork = null;
        try
        {
            // An idle leader gets a heartbeat response from each peer for every tick, and such a response usually causes no work.
            if (_isIdle && _driver is { StopReason: null, HasOutput: false } && _driver.Applied == _driver.Commit)
            {
                UpdateDeferrer();
                return null;
            }
            bool wasSteady = _driver.IsSteady;
            PumpDriver();
            memory.ReportUsage(_driver);
            _isRecovered = _isRecovered || _startupReplayTracker.Update(_driver);
            if (_driver.StopReason is not null)
                inlineWork = beginApply(true);
            else if (_driver.Applied < _driver.Commit)
                inlineWork = beginApply(_driver.Role != Role.Follower || _driver.PendingProposals + _driver.PendingReads > 0);
            PublishChanges(hasStayedSteady: wasSteady && _driver.IsSteady);
            UpdateDeferrer();
        }
        catch (Exception e)
        {
            StopWithLastStatus(e);
        }
        return inlineWork;
    }

    public void PublishStatus() => status.Publish(_driver);

    private void PumpDriver()
    {
        try
        {
            // Restart the clock before a new leader sends its first message, so that its lease never starts later than the followers' promises not
            // to vote.
            if (_driver.Role != Role.Leader)
                leaseClock?.Restart();
            memory.ApplyLimits(_driver);
            _driver.Pump();
            if (!_driver.IsSteady && _driver.IsMended)
                RestartAfterRepair();
        }
        catch (Exception e)
        {
            StopWithError(e);
        }
    }

    // With lease reads, the time of each input matters.
    private void UpdateDeferrer()
    {
        if (leaseClock is null)
            Deferrer.OnPumped(_driver, _isIdle, memory.SharesHost, memory.HoldsLittle);
    }

    private void PublishChanges(bool hasStayedSteady)
    {
        status.PublishIfChanged(_driver, isQuiesced: leaseClock is null && _driver.IsAtRest, hasStayedSteady);
        _isIdle = leaseClock is null && _driver.Applied == _driver.Commit && (_driver.IsSteady || status.IsReady) && _driver.HasNoPendingWork;
        if (!_driver.IsSteady && _driver.HasHandedOverRoles)
            _handOverCompletion.TrySetResult();
        if (_driver.StopReason is not null)
            _stopCompletion.TrySetResult();
    }

    private void Dispatch(NodeInput input)
    {
        _isIdle &= input is MessagesInput;
        status.OnInput(_driver, input);
        bool hasReachedDriver = false;
        try
        {
            memory.ApplyLimits(_driver);
            testHooks?.BeforeDriverHandlesInput(input);
            bool usesLeaseClock = leaseClock is not null && _driver.Role == Role.Leader;
            if (usesLeaseClock)
                HandleElapsedTicks(leaseClock!);
            hasReachedDriver = true;
            if (!usesLeaseClock || input is not TickInput)
                _driver.Handle(input);
        }
        catch (Exception e)
        {
            StopWithError(e);
            if (!hasReachedDriver)
                Reject(input);
        }
        memory.ReportUsage(_driver);
    }

    // A stopped driver fails the request that it is given.
    private void Reject(NodeInput input) => UnhandledErrorReporter.RunEach(() => _driver.Handle(input));

    private void RestartAfterRepair()
    {
        _driver = createDriver();
        status.OnDriverReplaced();
        memory.OnDriverReplaced();
        if (_drainRequest is not null)
            _driver.Handle(_drainRequest);
        _driver.Pump();
    }

    // With lease reads, the number of ticks comes from the clock and not from the timer, which misses ticks while the process is paused.
    private void HandleElapsedTicks(LeaderLeaseClock clock)
    {
        // Cap the ticks. More would change nothing, because a leader steps down after an election timeout without responses.
        long dueTicks = Math.Min(clock.TakeElapsedTicks(), MissedTicksMax);
        for (long i = 0; i < dueTicks; i++)
            _driver.Handle(TickInput.Instance);
    }

    // An exception here is a bug. It stops the group but not the process.
    private void StopWithError(Exception error) => UnhandledErrorReporter.RunEach(() => _driver.Stop(NodeErrorFactory.FromWorkerException(error)));

    // Callers must still see that the group has stopped, and be able to close it.
    private void StopWithLastStatus(Exception error) => UnhandledErrorReporter.RunEach(
        () => StopWithError(error),
        () => memory.ReportUsage(_driver),
        () => status.PublishAsStopped(_driver.StopReason!),
        _startupReplayTracker.Complete,
        () => _handOverCompletion.TrySetResult(),
        () => _stopCompletion.TrySetResult());
}
