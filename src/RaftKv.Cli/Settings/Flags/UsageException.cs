namespace RaftKv.Cli.Settings;

/// <summary>The command line cannot be read. The process ends with 2, as etcd does.</summary>
internal sealed class UsageException(string message) : Exception(message);
