using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Watching;

/// <summary>A watch's permission, and its options for progress notifications and fragments.</summary>
internal sealed class ServerWatchState(WatchCreateRequest request, WatchPermissionChecker permissionChecker)
{
    public WatchPermissionChecker PermissionChecker => permissionChecker;

    public bool WantsProgressNotifications { get; } = request.ProgressNotify;

    public bool AcceptsFragments { get; } = request.Fragment;

    /// <summary>Whether the watch has received events since the last periodic progress report.</summary>
    public bool HadEventsSinceProgressReport { get; set; }
}
