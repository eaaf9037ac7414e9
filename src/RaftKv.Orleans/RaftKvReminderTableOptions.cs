namespace Orleans.Configuration;

/// <summary>Options for the reminder table.</summary>
public sealed class RaftKvReminderTableOptions : RaftKvProviderOptions;
