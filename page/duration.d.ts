export declare const DURATION_UNITS: string;
export declare function parseDuration(text: string): number | undefined;
