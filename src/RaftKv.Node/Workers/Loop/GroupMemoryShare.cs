using RaftKv.Node.Driver;
using RaftKv.Node.Limits;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Keeps a group's core within its share of the host's memory for entries. Only the loop calls it.</summary>
/// <param name="limiter">The host's memory for entries.</param>
/// <param name="testHooks">Null outside a simulation.</param>
/// <param name="sharedPools">The pools of the host's cores, or null if the group has the host to itself.</param>
internal sealed class GroupMemoryShare(EntryMemoryLimiter limiter, INodeTestHooks? testHooks, CorePools? sharedPools = null)
{
    private GroupMemoryUsage _usage;
    private EntryLimits _limits;

    // The limits that the current driver has.
    private EntryLimits? _appliedLimits;

    public bool SharesHost => sharedPools is not null;

    /// <summary>Whether the group holds so little memory that no other group can be waiting for it.</summary>
    public bool HoldsLittle => _usage.CachedBytes + _usage.UnwrittenBytes <= _limits.WindowBytes / 4;

    /// <summary>Whether the group's entries are waiting for memory that other groups hold.</summary>
    public bool IsWaiting(NodeDriver driver) => limiter.IsApplyLimitReduced(in _limits) && driver is { IsHeldBack: true, StopReason: null };

    public void OnDriverReplaced() => _appliedLimits = null;

    /// <summary>Called before each input, because other groups may have taken memory since.</summary>
    public void ApplyLimits(NodeDriver driver)
    {
        _limits = limiter.LimitsFor(in _usage);
        EntryLimits limits = testHooks?.Intercept(in _limits) ?? _limits;
        if (limits == _appliedLimits)
            return;
        // Not earlier, because a driver is created outside the loop.
        if (_appliedLimits is null && sharedPools is not null)
            driver.ShareMemory(sharedPools);
        driver.Limit(limits);
        _appliedLimits = limits;
    }

    /// <summary>A stopped driver reports zero, because it is about to be discarded along with its core's entries.</summary>
    public void ReportUsage(NodeDriver driver) =>
        limiter.UpdateUsage(ref _usage, driver.StopReason is null ? new GroupMemoryUsage(driver.HeldBytes, driver.UnwrittenBytes) : default);
}
