namespace RaftKv.Cli.Settings;

/// <summary>The settings were parsed, but are invalid. The process exits with 1, as etcd does.</summary>
internal sealed class SettingsException(string message) : Exception(message);
