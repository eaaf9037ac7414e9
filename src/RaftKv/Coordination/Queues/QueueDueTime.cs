namespace RaftKv.Coordination;

/// <summary>When a queue item is due. Pass a <see cref="TimeSpan"/> or a <see cref="DateTimeOffset"/>.</summary>
public sealed class QueueDueTime
{
    private QueueDueTime(TimeSpan delay, DateTimeOffset? date) => (Delay, Date) = (delay, date);

    internal TimeSpan Delay { get; }

    internal DateTimeOffset? Date { get; }

    /// <inheritdoc cref="FromTimeSpan"/>
    public static implicit operator QueueDueTime(TimeSpan delay) => FromTimeSpan(delay);

    /// <inheritdoc cref="FromDateTimeOffset"/>
    public static implicit operator QueueDueTime(DateTimeOffset date) => FromDateTimeOffset(date);

    /// <summary>The item is due after a delay, from zero to 100 years.</summary>
    public static QueueDueTime FromTimeSpan(TimeSpan delay) => new(delay, null);

    /// <summary>The item is due at a date. The date may be in the past, or up to 100 years ahead.</summary>
    public static QueueDueTime FromDateTimeOffset(DateTimeOffset date) => new(TimeSpan.Zero, date);
}
