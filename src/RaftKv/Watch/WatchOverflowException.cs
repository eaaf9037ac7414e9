using System.Diagnostics.CodeAnalysis;

namespace RaftKv.Watch;

/// <summary>Ends a watch whose next changes exceed its <see cref="IWatchBufferBudget"/>. All earlier revisions were delivered.</summary>
/// <param name="isBacklog">Whether earlier revisions took the room, so that the next one may fit into a new watch.</param>
[SuppressMessage("Design", "CA1064", Justification = "Only the library's own watches have a budget, and it catches the exception.")]
internal sealed class WatchOverflowException(bool isBacklog)
    : Exception("The next changes exceed the memory for this feed's watch. The feed continues with another watch.")
{
    public bool IsBacklog => isBacklog;
}
