using RaftKv.Node.Driver;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Erases one group's data on a witness (docs/internals/repair.md, "Data on witnesses").</summary>
/// <remarks>
/// Every step can be repeated. The log's marker is written last, and deleted before more data is stored, so a crash only starts the erasure again.
/// </remarks>
/// <param name="host">The host, which erases one witness at a time.</param>
/// <param name="log">The eraser of the group's log.</param>
/// <param name="discardState">Empties the state machine, after the entries that are being applied.</param>
/// <param name="isLogNew">Whether nothing has ever been stored in the group's log.</param>
/// <param name="retryTicks">The pause after a step that could not finish.</param>
/// <param name="onErased">Called when data may have been erased.</param>
/// <param name="onFailed">Called with the reason why a step has failed.</param>
internal sealed class WitnessDataEraser(
    HostRuntime host, LogEraser log, Func<Task> discardState, bool isLogNew, int retryTicks, Action onErased, Action<string> onFailed)
    : IWitnessDataEraser
{
    private bool _mayHaveMarker = log.HasWitnessMarker();
    private bool _isLogUnused = isLogNew;
    private bool _isErased = log.HasWitnessMarker();
    private volatile bool _isStopped;
    private Step _step;
    private Task _stepTask = Task.CompletedTask;
    private Task _discardTask = Task.CompletedTask;
    private LogIndex _lastIndexToErase;
    private int _pauseTicks;

    private enum Step
    {
        Idle,
        ReleasingLog,
        DiscardingState,
        Finishing,
        Done,
    }

    public bool IsErasing => _step is not (Step.Idle or Step.Done) && !_isStopped;

    public bool IsDiscardingState => !_discardTask.IsCompleted;

    /// <summary>Lets another group of the host take its turn.</summary>
    public void Stop() => _isStopped = true;

    public void BeforeStoringData()
    {
        (_step, _isLogUnused, _isErased, log.IsWitnessErased) = (Step.Idle, false, false, false);
        if (_mayHaveMarker)
            log.DeleteWitnessMarker();
        _mayHaveMarker = false;
    }

    public void Tick(bool mayErase, RaftCore core)
    {
        if (!mayErase)
            (_step, log.IsWitnessErased) = (Step.Idle, false);
        if (!mayErase || !_stepTask.IsCompleted || (_pauseTicks = Math.Max(0, _pauseTicks - 1)) > 0)
            return;
        if (_stepTask.Exception is { } failure)
        {
            onFailed(failure.GetBaseException().Message);
            (_step, _stepTask, _pauseTicks) = (_step == Step.Finishing ? Step.DiscardingState : Step.Idle, Task.CompletedTask, retryTicks);
            return;
        }
        Advance(core);
    }

    private void Advance(RaftCore core)
    {
        switch (_step)
        {
            case Step.Idle when _isErased:
                (_step, log.IsWitnessErased) = (Step.Done, true);
                break;
            case Step.Idle when _isLogUnused:
                (_step, _stepTask) = (Step.DiscardingState, _discardTask = discardState());
                break;
            // Each erasure adds a segment to the shared log, which must not happen for all groups at once.
            case Step.Idle when host.LastWitnessEraser is not { IsErasing: true }:
                (host.LastWitnessEraser, _lastIndexToErase) = (this, core.Status.Last.Index);
                (_step, _stepTask) = (Step.ReleasingLog, log.BeginWitnessErasureAsync());
                break;
            case Step.ReleasingLog:
                // A new leader may have shortened the log.
                _lastIndexToErase = LogIndex.Min(_lastIndexToErase, core.Status.Last.Index);
                log.ReleaseThroughIndex = _lastIndexToErase;
                // Once the log's base records the role, the next start expects no state.
                if (core.Status.Base.Index >= _lastIndexToErase)
                    (_step, _stepTask) = (Step.DiscardingState, _discardTask = discardState());
                break;
            case Step.DiscardingState:
                (_step, _stepTask, _mayHaveMarker) = (Step.Finishing, log.TryFinishWitnessErasureAsync(_isLogUnused), true);
                break;
            case Step.Finishing when _stepTask is Task<bool> { Result: false }:
                // Other groups still have entries in the old segments.
                (_step, _pauseTicks) = (Step.DiscardingState, retryTicks);
                break;
            case Step.Finishing:
                (_step, _isErased, log.IsWitnessErased) = (Step.Done, true, true);
                if (!_isLogUnused)
                    onErased();
                break;
            default:
                break;
        }
    }
}
