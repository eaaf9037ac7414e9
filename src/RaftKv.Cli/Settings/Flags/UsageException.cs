namespace RaftKv.Cli.Settings;

/// <summary>The command line cannot be parsed. The process exits with 2, as etcd does.</summary>
internal sealed class UsageException(string message) : Exception(message);
