namespace RaftKv.Site;

/// <summary>A failure whose message tells the contributor what to correct.</summary>
internal sealed class SiteException(string message) : Exception(message);
