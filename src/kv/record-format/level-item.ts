/** The id of the state item that holds the feature level in checkpoints and backups. Data without it is at level 1. */
export const LEVEL_ITEM_ID = "level";
